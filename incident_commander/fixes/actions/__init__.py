"""The classes of actions.

`kind` and `kinds` say what an action is on every platform. `platform_action` is what a platform adds to that, and
`platform_fixes` is how general code reaches the platforms.

Notifications describe actions, so these modules import the diagnosis only for type annotations.
"""
