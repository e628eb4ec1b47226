"""Finds the voters' public keys, wherever the installation keeps them."""

from collections.abc import Mapping

from incident_commander.core.configuration.secret_key import derive_voter_keys
from incident_commander.core.fixes.ballot import Voter
from incident_commander.core.settings import Settings
from incident_commander.fixes.consensus.keys import GivenKeys
from incident_commander.fixes.consensus.known_keys import read_public_keys


def load_voter_public_keys(settings: Settings) -> Mapping[Voter, str]:
    """Return the voters' public keys. Missing keys are not generated.

    Raises:
        UnusableKey: The keys do not exist yet.
    """
    given = derive_voter_keys(settings)
    return {voter: GivenKeys(given).load(voter).public_key for voter in given} or read_public_keys(settings.keys_dir)
