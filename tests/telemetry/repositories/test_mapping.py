"""What IC_REPOSITORIES may be."""

from pathlib import Path

import pytest

from incident_commander.telemetry.repositories.mapping import CodeRepository, load_repositories
from incident_commander.telemetry.source import SourceMisconfigured


def test_a_toml_file_names_a_repository_and_folders(tmp_path: Path) -> None:
    file = tmp_path / "repositories.toml"
    file.write_text(
        'checkout = "acme/shop"\nstock = "/srv/clones/stock"\n'
        '[cart]\nrepository = "gitlab:acme/group/cart.git"\npaths = ["./services/cart/", "libs"]\n'
    )
    assert load_repositories(str(file), "github") == {
        "checkout": CodeRepository("github", "acme/shop"),
        "stock": CodeRepository("local", "/srv/clones/stock"),
        "cart": CodeRepository("gitlab", "acme/group/cart", ("services/cart", "libs")),
    }


def test_json_works_too_and_the_host_may_be_left_out() -> None:
    assert load_repositories('{"checkout": "acme/shop"}', "gitlab") == {
        "checkout": CodeRepository("gitlab", "acme/shop")
    }


@pytest.mark.parametrize(
    ("setting", "told"),
    [
        ("{", "not JSON"),
        ('{"checkout": 7}', "checkout"),
        ('{"checkout": "shop"}', "checkout is 'shop'; write owner/name"),
        ('{"checkout": "https://github.com/acme/shop"}', "write owner/name"),
        ('{"checkout": "github:acme/.."}', "write owner/name"),
        ('{"checkout": "github:acme/shop/../../user"}', "write owner/name"),
        ('{"checkout": "gitlab:../../user"}', "write owner/name"),
        ('{"checkout": {"repository": "acme/shop", "paths": ["../x"]}}', "give folders"),
        ('{"checkout": {"repository": "acme/shop", "path": "x"}}', "checkout"),
        ("/no/such/file.toml", "cannot be read"),
    ],
)
def test_a_mistake_is_named_with_what_to_write(setting: str, told: str) -> None:
    with pytest.raises(SourceMisconfigured, match=told):
        load_repositories(setting, "github")
