"""Reading what Twilio and people send: signatures, typed replies, and the URL for them."""

import pytest
from hypothesis import given
from hypothesis import strategies as st
from twilio.request_validator import RequestValidator

from incident_commander.core.settings import Settings
from incident_commander.oncall.channels.twilio import TwilioAccount, ask_for_key, build_sms_twiml
from incident_commander.oncall.replies.health import check_twilio_replies
from incident_commander.oncall.replies.parsing import read_reply
from incident_commander.oncall.replies.urls import build_incoming_texts_url
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.routes.routing_file import load_routing
from tests.mock_twilio import SID, twilio_url, words_of

PAGE = (
    "CRITICAL, not acknowledged: Order 555555 is stuck\nhttps://ic.example/api/ack/inc-123456abcdef/e\n"
    "Reply 482913 to acknowledge or ESC 482913 to escalate."
)
URLS = st.builds(
    "{}://ic.example{}{}/api/twilio/texts".format,
    st.sampled_from(["http", "https"]),
    st.sampled_from(["", ":80", ":443", ":8443"]),
    st.sampled_from(["", "/incidents"]),
)
TOKENS, FORMS = st.text("ab01", min_size=1, max_size=2), st.dictionaries(st.text(max_size=5), st.text(), max_size=5)


@given(URLS, URLS, TOKENS, TOKENS, FORMS, st.data())
def test_a_signature_is_accepted_exactly_if_twilios_library_accepts_it(url, signed_url, token, other, form, data):
    assert TwilioAccount(SID, token).has_signed(url, form.items(), RequestValidator(token).compute_signature(url, form))
    signer = RequestValidator(data.draw(st.sampled_from([token, other])))
    signature = data.draw(st.just(signer.compute_signature(signed_url, data.draw(st.just(form) | FORMS))) | st.text())
    expected = RequestValidator(token).validate(url, form, signature)
    assert TwilioAccount(SID, token).has_signed(url, form.items(), signature) == expected


@pytest.mark.parametrize(
    ("answer", "bodies"),
    [
        ("acknowledge", ["482913", " 482 913. ", "ACK482913", '"482913"', "ack: 482-913, thanks", "\uff1482913"]),
        ("acknowledge", [f"Ack\n\n{PAGE}", f"{PAGE}\n482913", "ok\n> " + PAGE.replace("\n", "\n> ")]),
        ("escalate", ["ESC 482913", "482913 escalate!", "I can't, esc 482913", f"Esc\n{PAGE}"]),
        (None, [PAGE, f"Liked \u201c{PAGE}\u201d", f"I am driving.\n{PAGE}", "no 482913", "can\u2019t 482913"]),
        (None, ["approve 482913", "ack esc 482913", "e482913", "482913 escape", "don't escalate 482913"]),
        ("acknowledge", ["482913 no worries, I\u2019m on it!", "Sí 482913", "482913好的收到", "482913 👍🏽"]),
        ("acknowledge", ["\u200f۴۸۲۹\u06f1۳", "४८२९१३", "482913\n\nSent from my Samsung Galaxy S24", "(482913)"]),
        ("escalate", ["482913 sorry, I'm driving. Please escalate", "ESC 482913\nEnvoyé de mon iPhone"]),
        (None, ["482913 non merci", "482913 не могу", "482913不好", "482913 👎", "482913?", "482913 :(", "482913 -1"]),
        (None, ["482913 not on it", "482913 no, problem", "482913 busy", "I can't escalate 482913", "482913 stop"]),
        (None, ["482913 in 20", "482913 sent from my car", "482913 please", "482913 ok but ask somebody else"]),
    ],
)
def test_a_reply_is_understood_however_it_is_typed(answer, bodies):
    assert [read_reply(each) for each in bodies] == [("482913", answer)] * len(bodies)


@pytest.mark.parametrize(
    ("signature", "answer"),
    [
        *((name, "acknowledge") for name in (" thanks, Ngozi", "\nNgozi Eze", " N Eze", "\nMaria Escudero", " - Luca")),
        ("\n--\nNgozi Eze\nSent from my iPhone", "acknowledge"),
        *((words, None) for words in (" Ben", "\nPeter Novak", "\nAsk Maria", "\nKeine Zeit", "\nMaria knows more")),
        *((words, None) for words in (" Maria", "\nNgozi OOO", " - Ngozi is away")),
    ],
)
def test_a_reply_may_be_signed_but_may_not_name_somebody_else(signature, answer):
    reply = read_reply(f"482913{signature}", ["ngozi", "n.eze@example.com"], ["ben", "peter.novak@example.com"])
    assert reply == ("482913", answer)


@given(
    st.text("bfjqvwxz", min_size=3), st.sampled_from(["482913 {}", "{}, ok 482913", "ack 482913\n{}", "esc 482913 {}"])
)
def test_any_unknown_word_makes_a_reply_unclear(word, body):
    assert read_reply(body.format(word)) == ("482913", None)


@pytest.mark.parametrize("body", ["", "ack", "48291", "4829130", "482913 111111", f"Liked \u201c{PAGE[:-15]}\u201d"])
def test_a_reply_needs_exactly_one_code(body):
    assert read_reply(body).code == ""


@given(st.text(min_size=1))
def test_any_text_can_be_read_and_stays_text_in_twiml(text):
    assert len(read_reply(text).code) in (0, 6)
    for twiml, tags in ((build_sms_twiml(text), 4), (ask_for_key("https://ic.example/", text), 8)):
        words_of(twiml)
        assert twiml.count("<") == tags


@pytest.mark.parametrize(
    ("urls", "base"),
    [
        ({"public_url": "https://ic.example:8443/incidents/"}, "https://ic.example:8443/incidents"),
        ({"public_url": "https://ic.example", "backend_url": "https://api.example"}, "https://api.example"),
        *(({"public_url": url}, "") for url in ("", "http://localhost:8000", "http://10.0.0.5", "https://ic.local")),
    ],
)
def test_the_url_for_incoming_texts_is_under_the_public_address_of_the_api(urls, base):
    assert build_incoming_texts_url(Settings.model_construct(**urls)) == (base and f"{base}/api/twilio/texts")


@pytest.mark.parametrize(
    ("public_url", "options", "said"),
    [
        ("", "", "are off, because Twilio cannot reach"),
        ("https://ic.example", "?apikey=SK" + "a" * 32, "are off for ana"),
        ("https://ic.example", "", "https://ic.example/api/twilio/texts"),
    ],
)
def test_doctor_says_whether_replies_work(tmp_path, public_url, options, said):
    file = tmp_path / "routes.toml"
    file.write_text(f'people.ana.notify = "{twilio_url("+14155550101", options)}"\n[[routes]]\nnotify = "ana"\n')
    assert (
        said
        in check_twilio_replies(Settings.model_construct(public_url=public_url), Routing((), load_routing(file))).detail
    )
