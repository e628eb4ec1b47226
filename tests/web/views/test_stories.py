"""The stories of a list of incidents: what each reader sees, and what is built again."""

from unittest.mock import patch

from incident_commander.web.views import stories
from tests.conclusions import TITLE, WORDS, cause, conclude, has_model_text
from tests.core.access.team import team_in


async def test_each_reader_gets_their_own_story_and_only_a_changed_incident_is_built_again(tmp_path):
    async with team_in(tmp_path) as team:
        database, ids = team.commander.database, [await team.incident(name) for name in ("cart", "billing")]

        async def load(within=None):
            async with database.read() as unit:
                incidents = [await unit.incidents.get(key) for key in ids]
                return await stories.load_stories(unit, incidents, within, is_signed_in=True)

        before = await load()
        await conclude(database, ids[0], cause(), **WORDS)
        with patch.object(stories, "build_story", wraps=stories.build_story) as built:
            after = await load()
        assert (built.call_count, after[ids[1]]) == (1, before[ids[1]])
        assert (before[ids[0]].cause.certainty, after[ids[0]].cause.headline) == (None, f"Likely: {TITLE}.")

        limited = (await load(("cart",)))[ids[0]]
        assert limited.cause.certainty == "likely"
        assert not has_model_text(limited.model_dump_json())
