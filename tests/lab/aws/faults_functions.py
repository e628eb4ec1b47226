"""Faults of the Lambda function fulfilment. Causes 11, 14 and 18 are in `faults_open.py`."""

from shop import fault
from wire import moment

FAULTS = []


@fault(
    FAULTS,
    cause=12,
    services="fulfilment",
    kinds="bad_config, bad_deploy",
    reason=(r"time[ds]?.?out", r"\b3(\.0+)? ?(s\b|sec)|\b3,?000(\.0+)? ?ms|(to|is|of) 3\b|lower|reduc|too (short|low)"),
    cures="restore_setting fulfilment",
)
def function_timeout(shop):
    """The timeout of fulfilment was lowered from 30 to 3 seconds. Most orders take longer than that."""
    shop.configure_function(shop.days_ago(11), "terraform", "fulfilment", Timeout=30)
    shop.configure_function(shop.onset - 10, "terraform", "fulfilment", Timeout=3)
    shop.lambda_report("fulfilment", 70, lambda at: 3000, "Status: timeout")
    fail_orders(shop, 0.7, (3000, 3000))


@fault(
    FAULTS,
    cause=13,
    services="fulfilment",
    kinds="out_of_memory, bad_config, bad_deploy",
    reason=(r"out.?of.?memory|\bOOM|memory.{0,80}(128|limit|lower|reduc)",),
    cures="restore_setting fulfilment",
)
def function_out_of_memory(shop):
    """The memory of fulfilment was lowered from 512 to 128 MB, which is too little for most orders."""
    shop.configure_function(shop.days_ago(11), "terraform", "fulfilment", MemorySize=512)
    shop.configure_function(shop.onset - 10, "jonas", "fulfilment", MemorySize=128)
    shop.lambda_report(
        "fulfilment",
        70,
        lambda at: shop.random.uniform(4000, 9000),
        "Status: error\tError Type: Runtime.OutOfMemory",
        memory=128,
        used=128,
    )
    fail_orders(shop, 0.8, (6500, 14000))


@fault(
    FAULTS,
    cause=15,
    services="fulfilment, order-events",
    kinds="bad_config, queue_backlog, service_down",
    reason=(r"mapping|trigger|event.?source", r"disabl|(turned|switched) off|enabled.{0,40}false"),
    cures="restore_setting fulfilment, restore_setting order-events",
)
def trigger_disabled(shop):
    """The event source mapping from order-events to fulfilment was disabled, so orders wait in the queue."""
    shop.change(shop.onset - 10, "jonas", "lambda", "UpdateEventSourceMapping", UUID=shop.mapping, Enabled=False)
    shop.fields["UUID", shop.mapping] = {
        "LastModified": moment(shop.onset - 10),
        "StateTransitionReason": "USER_INITIATED",
    }

    @shop.effect
    def _(s, minutes):
        if minutes >= 0:
            s.fulfilment_calls = s.fulfilment_concurrency = s.queue_in_flight = 0
            s.queue_depth, s.queue_age, s.db_connections = (
                180 * (minutes + 1),
                62 * (minutes + 1),
                s.db_connections - 14,
            )


def fail_orders(shop, share, ms):
    """A share of the attempts fails. A message is retried each minute, and is dead after three attempts."""

    @shop.effect
    def _(s, minutes):
        if minutes >= 0:
            s.fulfilment_calls = s.queue_sent * sum(share**attempt for attempt in range(min(3, minutes + 1)))
            s.fulfilment_failed, s.fulfilment_ms = share, ms
            s.fulfilment_concurrency = round(s.fulfilment_calls * ms[0] / 60000)
            s.queue_in_flight, s.queue_age = s.fulfilment_calls * share, min(175, 55 + 60 * minutes)
            s.dead_letters = 180 * share**3 * max(0, minutes - 2)
