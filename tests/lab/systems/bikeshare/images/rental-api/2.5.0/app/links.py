"""The addresses of downloads."""

from urllib.parse import quote, urljoin


def map_url(files):
    return urljoin(files["maps"], quote(f"city-{files['map_edition']}.json"))
