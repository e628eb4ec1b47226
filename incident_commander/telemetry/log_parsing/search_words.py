"""Lists the words that identify error lines in a log search. Words are needed because many lines have no log level."""

INSIDE = ("error", "exception")
"""Terms that match anywhere in a word, as in `java.lang.NullPointerException` and `KeyError`."""
BEGINNINGS = (
    "fatal", "panic", "fail", "critical", "severe", "warn", "emerg", "traceback", "segfault", "sigsegv", "timeout",
    "refused", "denied", "forbidden", "unauthori", "throttl", "unavailable", "exhausted", "killed", "oom", "deadlock",
    "corrupt", "invalid", "certificate", "expired", "abort", "exceed", "enospc", "emfile", "bad_alloc",
)  # fmt: skip
"""Terms that match at the beginning of a word."""
PHRASES = (
    "timed out", "time-out", "out of", "too many", "no space", "reset by", "caused by", "could not", "couldn't",
    "unable to", "not yet valid", "no more connections", "connection slots", "segmentation fault",
)  # fmt: skip

PATTERN = "(?i)({})".format(
    "|".join(
        (
            *INSIDE,
            *(r"\boom" if word == "oom" else word for word in BEGINNINGS),  # not `room`
            *PHRASES,
            r"\b(err|wrn|ftl|crit)\b",
            r"level\W{1,4}[456]0",  # Pino, Bunyan and Monolog
            r"^[ewf]\d{4} ",  # klog
        )
    )
)
"""A regular expression for all of the search terms, in syntax that both RE2 and Java support."""
