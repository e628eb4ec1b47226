"""Measures the speed figures on this machine and compares each with its limit."""

import asyncio
import time
from collections.abc import Sequence
from secrets import token_hex

import httpx

from incident_commander.web.api.incidents.routes import IncidentPage

from ..demo_runs import WatchedRun, open_demo_services, watch_scenarios
from ..figures import BenchmarkFigure, build_figure
from ..process_group import wait_until
from .ingest import ENDPOINT, QUIET_SECONDS, build_alertmanager_body, measure_ingestion
from .served import Product

IDLE_SECONDS = 20.0
"""How long the server idles before its memory is measured, so that its start has finished."""
CHROMIUM = "/usr/bin/chromium"
CHROMIUM_OPTIONS = (
    "--no-sandbox",
    "--disable-gpu",
    "--disable-dev-shm-usage",
    "--disable-background-networking",
    "--no-first-run",
)


async def measure_demo_runs(runs: int) -> tuple[BenchmarkFigure, ...]:
    """Measure demo runs in this process: time to a signed plan, whole scenarios, and the event loop's lag.

    Args:
        runs: The number of seeds to run for each scenario.
    """
    async with open_demo_services() as commander:
        watched = [
            run async for run in watch_scenarios(commander, commander.operations.scenario_names(), range(1, runs + 1))
        ]
    return summarise_demo_runs(watched)


def summarise_demo_runs(runs: Sequence[WatchedRun]) -> tuple[BenchmarkFigure, ...]:
    """Compute the speed figures from finished demo runs."""
    planned = [run.alert_to_plan_seconds for run in runs if run.alert_to_plan_seconds is not None]
    lags = [lag for run in runs for lag in run.lags_ms]
    return (
        build_figure(
            "alert to signed plan", "p95", planned, "s", 1, "first alert durable to certificate, no language model"
        ),
        build_figure("a scenario end to end", "median", [run.seconds for run in runs], "s", 10),
        build_figure("a scenario end to end", "p95", [run.seconds for run in runs], "s", 10),
        build_figure("event loop lag while a scenario runs", "p99", lags, "ms", 50),
    )


def measure_idle_memory(product: Product) -> BenchmarkFigure:
    """Measure the proportional memory of the product's process group after an idle period with no viewers."""
    time.sleep(IDLE_SECONDS)
    detail = f"{len(product.group.members())} processes, no viewer"
    return build_figure("idle memory (PSS)", "value", [product.group.proportional_memory_mib()], "MiB", 400, detail)


async def measure_server_speed(product: Product, runs: int) -> tuple[BenchmarkFigure, ...]:
    """Measure how fast a running server ingests alerts and shows them on its pages."""
    return (
        *await measure_ingestion(product.url, singles=200, incidents=max(20, runs)),
        await asyncio.to_thread(on_page, product.url, runs),
    )


def on_page(url: str, runs: int) -> BenchmarkFigure:
    """Measure the time from posting an alert until its incident appears on the /ops page in Chromium."""
    name = "alert posted to its incident on an open /ops"
    try:
        from playwright.sync_api import Error, sync_playwright
    except ImportError:
        return build_figure(name, "median", [], "s", 1, "playwright is not installed; scripts/setup installs it")
    samples = []
    with sync_playwright() as playwright:
        try:
            browser = playwright.chromium.launch(executable_path=CHROMIUM, args=[*CHROMIUM_OPTIONS])
        except Error as error:
            return build_figure(name, "median", [], "s", 1, f"chromium did not start: {error.message.splitlines()[0]}")
        page = browser.new_page()
        page.goto(f"{url}/ops")
        for number in range(runs + 1):
            wait_until(lambda: _no_response_under_way(url), QUIET_SECONDS, "the end of the responses under way")
            alert = f"Bench{token_hex(5)}"
            begun = time.perf_counter()
            body = build_alertmanager_body(alert, alert.lower(), "instance-1", "critical")
            httpx.post(f"{url}{ENDPOINT}", json=body, timeout=30).raise_for_status()
            page.get_by_text(alert).first.wait_for(timeout=30_000)
            if number:
                # The first one only ensures that the page is live.
                samples.append(time.perf_counter() - begun)
        browser.close()
    return build_figure(name, "median", samples, "s", 1, "Chromium on the same machine")


def _no_response_under_way(url: str) -> bool:
    answer = httpx.get(f"{url}/api/incidents", params={"status": "open", "limit": 1}, timeout=30)
    return IncidentPage.model_validate_json(answer.raise_for_status().content).total == 0
