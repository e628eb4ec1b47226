"""What the fix card shows of an approval request before its button."""

from incident_commander.core.texts.proposal_texts import DRY_RUN
from incident_commander.core.texts.unseen_changes import warn_of_unseen
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.incidents.fixing.pending_approval import build_pending_approval
from incident_commander.web.views.incident.file_diffs import DiffLine, _skip_shared_start
from incident_commander.web.views.pages.incident.fix_card import build_fix_options

from .test_questions import awaiting_approval


def test_the_card_has_the_worst_harm_and_every_warning_that_changes_what_an_approval_means():
    record, hidden = awaiting_approval().record, warn_of_unseen("the diff is cut.")
    asked = build_pending_approval(record, load_catalogue(), {})
    warnings = (DRY_RUN, "Data is lost.", "A port is opened.", hidden)
    (option,) = build_fix_options(record, asked.updated({"warnings": warnings, "disagreement": "It is 97% sure."}))
    disagreement = "The model disagrees with the cause that this fix is for."
    assert option.first_warnings == (disagreement, DRY_RUN, hidden, "Data is lost.")
    assert option.all_warnings == (*option.first_warnings, "A port is opened.")
    assert option.more_warnings == "You will see 1 more warning before you confirm."
    assert option.consequence.endswith("This fix cannot be undone.")


def test_two_long_lines_are_shown_from_where_they_differ():
    lines = (
        DiffLine(text="-database = host=db.internal port=6432 name=new user=a", kind="removed"),
        DiffLine(text="+database = host=db.internal port=6432 name=old user=a", kind="added"),
    )
    assert [_skip_shared_start(line, lines).text for line in lines] == [
        "-database […] name=new user=a",
        "+database […] name=old user=a",
    ]
