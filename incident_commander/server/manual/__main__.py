"""`scripts/docs`: builds the manual into `dist/manual`, and fails on any warning."""

import shutil
import sys

from incident_commander.core.settings import PROJECT
from incident_commander.web.ui.hosting.cache import BuildFailed

from .build import build_site
from .sources import ManualSources

if __name__ == "__main__":
    site = PROJECT / "dist/manual"
    if site.exists():
        shutil.rmtree(site)
    try:
        build_site(ManualSources(PROJECT), site, strict=True)
    except BuildFailed as error:
        sys.exit(str(error))
    print(f"The manual was built without warnings: {site / 'index.html'}")
