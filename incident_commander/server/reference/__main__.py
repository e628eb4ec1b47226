"""`scripts/docs --generate`: writes the generated pages of `docs/reference/`."""

from incident_commander.core.settings import PROJECT

from .pages import generate_reference_pages

if __name__ == "__main__":
    for name, markdown in generate_reference_pages().items():
        (PROJECT / "docs/reference" / name).write_text(markdown, encoding="utf-8")
