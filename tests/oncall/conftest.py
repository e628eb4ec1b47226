from ..incidents.conftest import new_home as new_home
