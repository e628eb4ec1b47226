"""The addresses of downloads."""


def map_url(files):
    return files["maps"] + "/city-" + files["map_edition"] + ".json"
