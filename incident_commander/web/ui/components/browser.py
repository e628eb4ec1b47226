"""Wraps the components in assets/shell.js and session.js, which implement behaviour that must run in the browser."""

import reflex as rx
from reflex.event import no_args_event_spec

from incident_commander.web.views.pages.attention import News


class _InBrowser(rx.Component):
    library = "$/public/shell.js"


class Shell(_InBrowser):
    """Opens and closes dialogs, shows announcements, and puts `count` in the title of the browser tab."""

    tag = "Shell"

    loaded: rx.Var[bool]
    count: rx.Var[int]
    news: rx.Var[News]
    done: rx.Var[int]
    operator: rx.Var[str]


class ConfirmationToast(_InBrowser):
    """Shows the result of the viewer's last action.

    The message disappears automatically unless `lasting` is set, and reappears when `number` changes.
    """

    tag = "Confirmation"

    shown: rx.Var[bool]
    lasting: rx.Var[bool]
    number: rx.Var[int]
    on_dismiss: rx.EventHandler[no_args_event_spec]  # type: ignore[type-arg, valid-type]


class TabTitle(_InBrowser):
    """Puts `text` in the title of the browser's tab."""

    tag = "TabTitle"

    text: rx.Var[str]


class LongName(_InBrowser):
    """Shows text, and lets long names such as `KubePersistentVolumeFillingUp` wrap at word boundaries."""

    tag = "LongName"

    text: rx.Var[str]


class IfCurrent(_InBrowser):
    """Shows its first child if the browser is at `path`, and its second child otherwise."""

    tag = "IfCurrent"

    path: rx.Var[str]


class OpenSection(_InBrowser):
    """Opens the `details` of and around the section that the URL's fragment names, or else those of `otherwise`."""

    tag = "OpenSection"

    otherwise: rx.Var[str]


class WhenShown(_InBrowser):
    """Calls `on_shown` when it appears. Unlike `on_mount`, it works in a row of `rx.foreach`."""

    tag = "WhenShown"

    on_shown: rx.EventHandler[no_args_event_spec]  # type: ignore[type-arg, valid-type]


class TextWithCode(_InBrowser):
    """Shows a sentence that is shared with messages and commands. What it has between backticks is shown as code."""

    tag = "TextWithCode"

    text: rx.Var[str]


class TapGuard(_InBrowser):
    """Makes its parent's buttons ignore taps for a moment after `content` has changed, because they may have moved."""

    tag = "TapGuard"

    content: rx.Var[str]


class ReplacementGuard(_InBrowser):
    """Shows its children, unless the page has shown another `version` of the fix for `subject`. It then asks first."""

    tag = "ReplacementGuard"

    subject: rx.Var[str]
    version: rx.Var[str]


class OpensInView(_InBrowser):
    """Scrolls as little as possible to show its parent, if that is `wanted` when it appears. It never scrolls later."""

    tag = "OpensInView"

    wanted: rx.Var[bool]


class ScrollIntoView(_InBrowser):
    """Scrolls the page as little as possible to show this place, when it appears and whenever its key changes."""

    tag = "ScrollIntoView"


class Age(_InBrowser):
    """Shows the time that has passed since an ISO 8601 timestamp."""

    tag = "Age"

    since: rx.Var[str]


class WallSwitch(rx.Component):
    """The link that turns the wall layout on and off. The layout applies while the URL has `view=wall`."""

    library = "$/public/wall.js"
    tag = "WallSwitch"


class CommandMenu(rx.Component):
    """The button that opens the command menu, and the menu. `pages` holds the label of each address that it offers."""

    library = "$/public/command-menu.js"
    tag = "CommandMenu"

    pages: rx.Var[dict[str, str]]


class TimeZoneForm(rx.Component):
    """The form that stores the reader's time zone in the browser. It calls `on_changed` after a choice in any tab."""

    library = "$/public/time-zone.js"
    tag = "TimeZoneForm"

    current_names: rx.Var[dict[str, str]]
    on_changed: rx.EventHandler[no_args_event_spec]  # type: ignore[type-arg, valid-type]


class DeviceCheck(rx.Component):
    """Checks the browser's push subscription whenever the app opens, and says so if the device gets no more pages.

    It checks again when `operator` or `done` changes, and calls `on_changed` after it has changed a device.
    """

    library = "$/public/push.js"
    tag = "DeviceCheck"

    operator: rx.Var[str]
    done: rx.Var[int]
    on_changed: rx.EventHandler[no_args_event_spec]  # type: ignore[type-arg, valid-type]


class _Session(rx.Component):
    library = "$/public/session.js"


class SignInForm(_Session):
    """The sign-in form.

    It posts to the API, because only an HTTP response can set a cookie that scripts cannot read.
    """

    tag = "SignIn"

    ways: rx.Var[list[str]]
    on_signed_in: rx.EventHandler[no_args_event_spec]  # type: ignore[type-arg, valid-type]


class SignInAgain(_Session):
    """A dialog that opens when `requests` increases. After a new sign-in, it presses the refused button again."""

    tag = "SignInAgain"

    requests: rx.Var[int]
    is_busy: rx.Var[bool]
    is_loaded: rx.Var[bool]
    operator: rx.Var[str]
    signed_in_at: rx.Var[str]
    ways: rx.Var[list[str]]
    on_signed_in: rx.EventHandler[no_args_event_spec]  # type: ignore[type-arg, valid-type]


class CreateOwnAccount(_Session):
    """The form with which a holder of the operator token creates an admin account in their name, and signs in to it."""

    tag = "CreateOwnAccount"

    operator: rx.Var[str]
    signed_in_at: rx.Var[str]
    fresh_seconds: rx.Var[int]
    on_signed_in: rx.EventHandler[no_args_event_spec]  # type: ignore[type-arg, valid-type]


class StaySignedIn(_Session):
    """The button that makes the current session last for IC_SESSION_HOURS."""

    tag = "StaySignedIn"

    on_done: rx.EventHandler[no_args_event_spec]  # type: ignore[type-arg, valid-type]


class SignOut(_Session):
    """The button that ends the session and reloads the page."""

    tag = "SignOut"


class Arrival(_Session):
    """Accepts an invitation, a sign-in link or a QR code, or completes a single sign-on, if the URL has one.

    Otherwise, the component shows its children. `checklist` is the address that opens after an invitation is accepted.
    """

    tag = "Arrival"

    checklist: rx.Var[str]
