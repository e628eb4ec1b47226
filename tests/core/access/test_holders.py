"""Who holds a right, and who can approve an action."""

from incident_commander.core.access.holders import list_approvers, list_holders
from incident_commander.core.store.repositories.accounts import Account

TEAMS = {"payments": ["Checkout", "billing"]}
GROUP_ROLES = {"sre": ("approver",)}
ACCOUNTS = [
    Account(name="Ana", roles=("responder",), password_hash="x"),
    Account(name="Ben", roles=("approver:@payments",), password_hash="x"),
    Account(name="Cy", groups=("sre",), subject="proxy"),
    Account(name="Dora", roles=("admin",)),
    Account(name="Eve", roles=("admin",), revoked=True),
]


def test_a_right_is_held_through_a_role_a_team_or_a_group_but_not_after_revocation():
    assert list_holders(ACCOUNTS, "approve", ["checkout"], TEAMS, GROUP_ROLES) == ["Ben", "Cy", "Dora"]
    assert list_holders(ACCOUNTS, "approve", ["search"], TEAMS, GROUP_ROLES) == ["Cy", "Dora"]
    assert list_holders(ACCOUNTS, "administer", [], TEAMS, GROUP_ROLES) == ["Dora"]


def test_somebody_who_has_not_accepted_their_invitation_cannot_approve_yet():
    assert list_approvers(ACCOUNTS, "checkout", (), TEAMS, GROUP_ROLES) == ["Ben", "Cy"]


def test_an_approver_named_by_the_policy_also_needs_the_role_unless_they_have_no_account():
    assert list_approvers(ACCOUNTS, "checkout", ("Ana", "Ben", "Eve", "Finn"), TEAMS, GROUP_ROLES) == ["Ben", "Finn"]
