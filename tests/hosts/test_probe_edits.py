"""A patch changes only the lines that it names, and never reveals, moves or changes masked text."""

import random

import pytest

from incident_commander.platforms.hosts.probe.diffs import split_lines
from incident_commander.platforms.hosts.probe.editing.merging import merge_contents
from incident_commander.platforms.hosts.probe.editing.patching import apply_edits
from incident_commander.platforms.hosts.probe.errors import Refused
from incident_commander.platforms.hosts.probe.redaction import redact_lines

FILE = b"""port = 8080
retries = 1
password = hunter2
retries = 1
secrets:
  main: swordfish
env:
  - name: DB_PASSWORD
    value: tiger
workers = 4
"""
MASKED = "password = [hidden]"


def patch(content, *edits):
    numbered = {number: {"before": edit[0], "after": edit[1]} for number, edit in enumerate(edits, start=1)}
    return apply_edits("/etc/app.conf", content, numbered)


@pytest.mark.parametrize(
    ("content", "edits", "expected"),
    [
        (b"a\r\nb\r\n", [(["a"], ["x", "y"]), ([], ["z"])], b"x\r\ny\r\nb\r\nz\r\n"),
        (b"a\nb\r\nc\n", [(["a", "b", "c"], ["x", "b", "y"])], b"x\nb\r\ny\n"),
        (b"a\nb", [(["b"], ["b", "c"])], b"a\nb\nc"),
        (b"a\nb", [(["b"], [])], b"a"),
        (b"", [([], ["\u00e9"])], "\u00e9\n".encode()),
        (b"# caf\xe9\na\n", [(["a"], ["b"])], b"# caf\xe9\nb\n"),
        (b"a\nb\nc\n", [(["a", "b"], ["x", "b"]), (["b", "c"], ["b", "y"])], b"x\nb\ny\n"),
        (FILE, [([MASKED, "retries = 1"], [MASKED, "retries = 3"])], FILE.replace(b"1\nsecrets", b"3\nsecrets")),
        (FILE, [(["port = 8080"], ['root = "/srv/*" # it\'s new'])], b'root = "/srv/*" # it\'s new' + FILE[11:]),
    ],
)
def test_a_patch_keeps_every_other_byte(content, edits, expected):
    assert patch(content, *edits) == expected


@pytest.mark.parametrize(
    ("before", "after", "reason"),
    [
        (["port = 80"], ["port = 81"], "does not have now"),
        (["retries = 1"], ["retries = 2"], "matches 2 places"),
        (["port = 8080"], ["port = 8080"], "changes nothing"),
        ([MASKED], [], "touches masked text"),
        ([MASKED], ["banner = [hidden]"], "touches masked text"),
        ([MASKED], [f"# {MASKED}"], "touches masked text"),
        ([MASKED], [MASKED, MASKED], "touches masked text"),
        ([MASKED, "retries = 1"], ["retries = 1", MASKED], "touches masked text"),
        (["secrets:"], ["banners:"], "change which text is masked"),
        (["secrets:"], ["secrets:", "banners:"], "change which text is masked"),
        (["  - name: DB_PASSWORD"], ["  - name: GREETING"], "change which text is masked"),
        (["env:"], ["tokens:"], "change which text is masked"),
        ([], ["api_key = abc"], "looks like a secret"),
        ([], ["# PRIVATE KEY"], "looks like a secret"),
        *(
            ([MASKED], [opening, MASKED], "opens or closes")
            for opening in ('banner = "', "banner = \\", "/*", "<!--", "banner = <<END", "banner: |")
        ),
    ],
)
def test_an_unsafe_edit_is_refused_without_being_quoted(before, after, reason):
    with pytest.raises(Refused, match=reason) as refusal:
        patch(FILE, (before, after))
    assert not any(line in str(refusal.value) for line in (*before, *after))


@pytest.mark.parametrize(
    ("content", "edits", "reason"),
    [
        (b"BANNER=hi\nDB_PASSWORD=hunter2\n", [(["BANNER=hi"], ['BANNER=hi"']), ([], ['x"'])], "opens or closes"),
        (b'# "old\nDB_PASSWORD=hunter2\n', [(['# "old'], ['A="']), ([], ['"'])], "opens or closes"),
        (b"# a \\\nDB_PASSWORD=hunter2\n", [(["# a \\"], ["A=\\"])], "opens or closes"),
        (b'disk: 5" wide\npassword: hunter2\n', [(['disk: 5" wide'], ['disk: "'])], "opens or closes"),
        (b"listen 80;\nset $secret hunter2;\n", [(["listen 80;"], ["listen 80;", "server_name"])], "another statement"),
        (b"root /a;\n\nset $secret hunter2;\n", [(["root /a;"], ["root /a # b;"])], "another statement"),
        (FILE, [(["  - name: DB_PASSWORD"], ["  - name: PUBLIC_TOKEN"])], "name of a masked value"),
        (FILE, [(["  - name: DB_PASSWORD"], ["  - name: DB_PASSWORD", "  - name: A_TOKEN"])], "name of a masked value"),
        (FILE, [(["secrets:"], ["public_secrets:"])], "name of a masked value"),
        (b"- value: tiger\n  name: PASSWORD\n", [(["  name: PASSWORD"], ["  name: TOKEN"])], "name of a masked value"),
    ],
)
def test_masked_text_cannot_become_the_value_of_another_setting(content, edits, reason):
    with pytest.raises(Refused, match=reason):
        patch(content, *edits)


@pytest.mark.parametrize(
    ("line", "changed"),
    [
        ("ProxyPass / http://127.0.0.1:8081/", "ProxyPass / http://127.0.0.1:8080/"),
        ("ProxyPassReverse / http://127.0.0.1:8081/", "ProxyPassReverse / http://127.0.0.1:8080/"),
        ("  server w1 10.0.0.1:81 check cookie w1", "  server w1 10.0.0.1:80 check cookie w1"),
        ("ssl_key = /etc/tls/2026/shop.pem", "ssl_key = /etc/tls/2027/shop.pem"),
        ('OPTIONS="-Xmx1g \\', 'OPTIONS="-Xmx2g \\'),
        ("host = 'a' # don't use 'b'", "host = 'c' # don't use 'b'"),
    ],
)
def test_an_ordinary_line_above_a_secret_can_be_patched(line, changed):
    assert patch(f"{line}\n".encode() + FILE, ([line], [changed])) == f"{changed}\n".encode() + FILE


def test_a_whole_statement_can_be_added_above_a_masked_one():
    content = b"server {\n  set $secret hunter2;\n}\n"
    added = ["server {", "  location / { return 200 'a;b'; } # why", "  listen 80;"]
    assert patch(content, (["server {"], added)) == content.replace(b"server {", "\n".join(added).encode())


def test_the_address_to_which_a_masked_password_is_sent_cannot_be_changed():
    edit = ["url = postgres://[hidden]@db:5433/app"], ["url = postgres://[hidden]@other:5432/app"]
    with pytest.raises(Refused, match="touches masked text"):
        patch(b"url = postgres://app:hunter2@db:5433/app\n", edit)


def test_edits_may_not_overlap_or_mix_encodings():
    with pytest.raises(Refused, match="Edits 1 and 2 change the same place"):
        patch(b"a\nb\n", (["a", "b"], ["x"]), (["b"], ["y"]))
    with pytest.raises(Refused, match="not in UTF-8"):
        patch(b"# caf\xe9\n", ([], ["# th\u00e9"]))


def test_no_patch_depends_on_a_secret_or_changes_or_reveals_one():
    generator, shown = random.Random(3), redact_lines(split_lines(FILE))
    lines = [*shown, *split_lines(FILE), "", "# note", "  more: 1", "token:", "- name: x", '"', "a = b \\"]
    accepted = 0
    for _ in range(400):
        start = generator.randrange(len(shown))
        before = generator.choice((shown, split_lines(FILE)))[start : start + generator.randint(0, 3)]
        edit = before, generator.sample([*before, *generator.sample(lines, 2)], generator.randint(0, len(before) + 1))
        outcomes = []
        for content in (FILE, FILE.replace(b"hunter2", b"another")):
            try:
                outcomes.append(patch(content, edit).replace(b"another", b"hunter2"))
            except Refused as refusal:
                outcomes.append(str(refusal))
        assert outcomes[0] == outcomes[1]
        if isinstance(changed := outcomes[0], bytes):
            accepted += 1
            masked = zip(split_lines(changed), redact_lines(split_lines(changed)), strict=True)
            hidden = [line for line, seen in masked if line != seen]
            assert hidden == ["password = hunter2", "  main: swordfish", "    value: tiger"]
    assert accepted > 30


@pytest.mark.parametrize(
    ("wanted", "present", "expected"),
    [
        (b"a\nx\nc\n", b"a\nb\ny\nz\n", b"a\nx\ny\nz\n"),
        (b"a\nc\n", b"new\na\nb\nc\n", b"new\na\nc\n"),
        (b"a\nx\nc\n", b"a\ny\nc\n", None),
        (b"a\nx\nc\n", b"a\nx\nc\n", None),
        (b"a\nb\nc\nx\n", b"a\nb\nc\ny\n", None),
        (b"a\nb\nx", b"a\nb\nc\ny\n", None),
    ],
)
def test_a_change_is_merged_only_with_changes_of_other_lines(wanted, present, expected):
    assert merge_contents(b"a\nb\nc\n", wanted, present) == expected


def test_a_merge_does_not_unmask_a_newer_secret():
    assert merge_contents(b"secrets:\n", b"banners:\n", b"secrets:\n  main: swordfish\n") is None
