"""Uses the page of `meridian lab serve` in Chromium, with the keyboard only.

Called by check-reports.sh: check_sliders.py BROWSER URL [FOLDER FOR SCREENSHOTS].
"""

import base64
import importlib
import json
import pathlib
import sys
import tempfile
from typing import Any

reports = importlib.import_module("check-reports")

KEY_CODES = {"Tab": 9, "End": 35, "Home": 36, "ArrowRight": 39, "ArrowDown": 40}
SETTLED = """new Promise((done) => {
  const look = () => document.querySelector("main").ariaBusy === "false" ? done() : setTimeout(look, 10);
  look();
})"""


class Page:
    """The page in a tab, and the complaints about it."""

    def __init__(self, browser: Any, address: str) -> None:
        self.browser = browser
        self.complaints: list[str] = []
        target = browser.call("Target.createTarget", url="about:blank")["targetId"]
        self.session = browser.call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        for domain in ("Page", "Log", "Runtime", "Network"):
            self.call(f"{domain}.enable")
        browser.events.clear()
        self.call("Page.navigate", url=address)
        browser.wait_for("Page.loadEventFired")
        self.evaluate(SETTLED)

    def call(self, method: str, **parameters: Any) -> Any:
        return self.browser.call(method, self.session, **parameters)

    def evaluate(self, expression: str) -> Any:
        answer = self.call("Runtime.evaluate", expression=expression, awaitPromise=True)
        if "exceptionDetails" in answer:
            raise RuntimeError(answer["exceptionDetails"])
        return answer["result"].get("value")

    def press(self, control: str, *keys: str) -> None:
        """Reaches a control with the Tab key, presses the keys, and waits for the result."""
        for _ in range(40):
            focused = self.evaluate("document.activeElement.id")
            if focused == control:
                break
            is_behind = self.evaluate(f"document.activeElement.compareDocumentPosition({control}) === 2")
            self.key("Tab", modifiers=8 if is_behind else 0)
        else:
            raise RuntimeError(f"the Tab key does not reach #{control}")
        for key in keys:
            self.key(key)
        self.evaluate(SETTLED)

    def key(self, key: str, modifiers: int = 0) -> None:
        for kind in ("rawKeyDown", "keyUp"):
            self.call(
                "Input.dispatchKeyEvent",
                type=kind, key=key, modifiers=modifiers, windowsVirtualKeyCode=KEY_CODES[key],
            )

    def expect(self, element: str, words: str) -> None:
        text = self.evaluate(f"document.getElementById('{element}').textContent")
        if words not in text:
            self.complaints.append(f"#{element} lacks '{words}': {text[:300]}")

    def look(self, folder: str) -> None:
        """Applies the checks of a report in each view. This page has no table of findings."""
        for name, width, height, phone, scheme, medium in reports.VIEWS:
            self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=phone)
            self.call("Emulation.setEmulatedMedia", media=medium, features=[{"name": "prefers-color-scheme", "value": scheme}])
            seen = json.loads(self.evaluate(reports.QUESTIONS.replace("SCREEN", str(width))))
            self.complaints += [f"{name}: {wrong}" for wrong in seen["wrong"] if wrong != "no findings"]
            if folder:
                shot = self.call("Page.captureScreenshot", format="png")["data"]
                pathlib.Path(folder, f"serve-{name}.png").write_bytes(base64.b64decode(shot))


def use(page: Page, folder: str) -> None:
    page.expect("summary", "No anomaly")
    page.press("drift", "End")
    page.expect("summary", "stale read")
    page.expect("picture", "misses true time by")
    page.press("time", "ArrowRight")
    page.expect("step", "begins T1")
    cursor = "document.querySelector('.future').getBoundingClientRect().left"
    start = page.evaluate(cursor)
    page.press("time", "End")
    page.expect("step", "ends T1")
    if page.evaluate(cursor) <= start:
        page.complaints.append("the time slider does not move through the picture")
    page.look(folder)
    page.call("Emulation.setEmulatedMedia", media="screen")
    page.press("subject", "ArrowDown")
    page.press("time", "ArrowRight")
    page.expect("step", "begins T2")
    page.press("epsilon", "End")
    page.expect("summary", "No anomaly")
    page.press("ordering", "ArrowRight")
    page.expect("summary", "hybrid clocks (causal reverse")
    page.press("ordering", "ArrowRight")
    page.expect("picture", "oracle")
    page.press("distance", "ArrowRight", "ArrowRight", "ArrowRight")
    page.expect("command", "distance=2.5ms")


def main() -> None:
    address = sys.argv[2]
    with tempfile.TemporaryDirectory(prefix="check-sliders-", ignore_cleanup_errors=True) as profile:
        browser = reports.Browser(sys.argv[1], profile)
        try:
            page = Page(browser, address)
            use(page, "".join(sys.argv[3:]))
        finally:
            browser.close()
    events = reports.complaints_of_events(browser.events, address)
    complaints = page.complaints + [event for event in events if not event.startswith(f"request: {address}")]
    print("\n".join(complaints) or f"{address}: no complaints")
    sys.exit(1 if complaints else 0)


main()
