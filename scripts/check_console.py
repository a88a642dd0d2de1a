"""A remote control for the web console in Chromium, for the console's tests.

    check_console.py BROWSER URL [FOLDER FOR SCREENSHOTS]

Opens URL and prints `ready`. Then reads one command per line, and answers each with one line: `ok`
or `error: ...`. Exits when the input ends. Standard library only.

    open PAGE              show a page, and wait for its data
    expect TEXT            wait until the visible text contains TEXT
    absent TEXT            wait until the page has loaded and its visible text lacks TEXT
    query SQL              type SQL on the query page, and press Run
    click TEXT             click the button, link, summary or row that contains TEXT
    sign-in USER PASSWORD  submit the form, and wait for the server's answer
    count SELECTOR N       wait until at least N elements match
    check NAME             check the page on a wide and a narrow screen, and save screenshots
    plant                  plant errors that the next `check` must find
"""

import base64
import importlib
import json
import pathlib
import sys
import tempfile
import time
import urllib.parse
from collections.abc import Callable, Iterator
from typing import Any

reports = importlib.import_module("check-reports")

# The views of a page: name, width, height, whether it is a phone. The last one stays in effect.
VIEWS = [("narrow", 390, 844, True), ("wide", 1280, 800, False)]

TEXT = "document.body.innerText.replace(/\\s+/g, ' ')"
LOADED = "document.querySelector('main')?.ariaBusy === 'false'"

# A real dialog would block the page, and with it every command.
PRELUDE = """
for (const name of ["alert", "confirm", "prompt"]) window[name] = () => console.error(`dialog: ${name}`);
addEventListener("securitypolicyviolation", (event) => console.error(`CSP violation: ${event.violatedDirective}`));
"""

PLANT = """{
  const wide = document.body.appendChild(document.createElement("div"));
  wide.style.width = "3000px";
  wide.style.height = "1px";
  console.error("planted error");
}"""

# Among the enabled controls that contain the text, the one with the shortest text is clicked.
CLICK = """((text) => {
  const words = (element) => element.innerText.replace(/\\s+/g, " ");
  const [target] = [...document.querySelectorAll("button, a, summary, tbody tr")]
    .filter((element) => element.checkVisibility() && element.ariaDisabled !== "true")
    .filter((element) => words(element).includes(text) || element.ariaLabel?.includes(text))
    .sort((a, b) => words(a).length - words(b).length);
  target?.focus();
  target?.click();
  return target !== undefined;
})"""


class Console:
    """The console in a tab. A command that fails raises RuntimeError."""

    def __init__(self, browser: Any, address: str, folder: str) -> None:
        self.browser = browser
        self.folder = folder
        self.origin = urllib.parse.urljoin(address, "/")
        self.is_planted = False
        target = browser.call("Target.createTarget", url="about:blank")["targetId"]
        self.session = browser.call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        for domain in ("Page", "Log", "Runtime", "Network"):
            self.call(f"{domain}.enable")
        self.call("Page.addScriptToEvaluateOnNewDocument", source=PRELUDE)
        self.resize(*VIEWS[-1][1:])
        browser.events.clear()
        answer = self.call("Page.navigate", url=address)
        if "errorText" in answer:
            raise RuntimeError(f"cannot open {self.origin}: {answer['errorText']}")
        self.wait(LOADED, "the console does not load")

    def call(self, method: str, **parameters: Any) -> Any:
        return self.browser.call(method, self.session, **parameters)

    def evaluate(self, expression: str) -> Any:
        answer = self.call("Runtime.evaluate", expression=expression, returnByValue=True)
        if "exceptionDetails" in answer:
            raise RuntimeError(answer["result"].get("description", "the script failed"))
        return answer["result"].get("value")

    def wait(self, condition: str, complaint: str) -> None:
        deadline = time.monotonic() + reports.SECONDS_MAX
        while not self.holds(condition):
            if time.monotonic() > deadline:
                raise RuntimeError(f"{complaint}; the page says: {self.evaluate(TEXT)[:4000]}")
            time.sleep(0.05)

    def holds(self, condition: str) -> bool:
        try:
            return bool(self.evaluate(f"document.body !== null && Boolean({condition})"))
        except RuntimeError as error:
            # Signing out reloads the page, which interrupts the evaluation.
            if "navigated" in str(error) or "context" in str(error):
                return False
            raise

    def resize(self, width: int, height: int, is_phone: bool) -> None:
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=is_phone)

    def fill(self, selector: str, text: str) -> None:
        field = f"document.querySelector({json.dumps(selector)})"
        self.wait(field, f"no field {selector}")
        self.evaluate(f"{field}.focus(); {field}.select()")
        self.call("Input.insertText", text=text)

    def open(self, page: str) -> None:
        self.evaluate(f"location.hash = {json.dumps(page)}")
        name = json.dumps(page.removeprefix("#").partition("/")[0])
        # The sign-in view has no name, and stands in for every page.
        self.wait(f"{LOADED} && (document.querySelector('main').dataset.page ?? {name}) === {name}", f"no page {page}")

    def expect(self, text: str) -> None:
        self.wait(f"{TEXT}.includes({literal(text)})", f"'{text}' does not appear")

    def absent(self, text: str) -> None:
        self.wait(f"{LOADED} && !{TEXT}.includes({literal(text)})", f"'{text}' does not disappear")

    def query(self, sql: str) -> None:
        self.open("query")
        self.fill("#sql", sql)
        self.wait("document.querySelector('#run')?.ariaDisabled === 'false'", "Run is disabled")
        self.evaluate("document.querySelector('#run').click()")

    def click(self, text: str) -> None:
        self.wait(f"{CLICK}({literal(text)})", f"no control contains '{text}'")

    def sign_in(self, credentials: str) -> None:
        user, _, password = credentials.partition(" ")
        self.fill("input[name=user]", user)
        self.fill("input[name=password]", password)
        self.click("Sign in")
        self.wait(LOADED, "signing in does not end")

    def count(self, argument: str) -> None:
        selector, _, least = argument.rpartition(" ")
        matches = f"document.querySelectorAll({json.dumps(selector)}).length"
        self.wait(f"{matches} >= {int(least)}", f"fewer than {least} elements match {selector}")

    def plant(self, _: str) -> None:
        self.evaluate(PLANT)
        self.is_planted = True

    def check(self, name: str) -> None:
        self.wait(LOADED, "the page does not load")
        complaints = [complaint for view in VIEWS for complaint in self.look(name, *view)]
        complaints += complaints_of_events(self.browser.events, self.origin)
        self.browser.events.clear()
        if self.is_planted:
            self.is_planted = False
            self.call("Page.reload")
            self.browser.wait_for("Page.loadEventFired")
            self.wait(LOADED, "the page does not reload")
        if complaints:
            raise RuntimeError("; ".join(dict.fromkeys(complaints)))

    def look(self, name: str, view: str, width: int, height: int, is_phone: bool) -> Iterator[str]:
        """Yields the complaints about the layout in a view, and saves its screenshot."""
        self.resize(width, height, is_phone)
        page_width = self.evaluate("document.documentElement.scrollWidth")
        if page_width > width:
            yield f"{view}: wider than the screen: {page_width} > {width}"
        if not self.evaluate("document.querySelector('main .content, main.sign-in')?.innerText.trim()"):
            yield f"{view}: the main area is empty"
        if self.folder:
            # A screen as tall as the page puts sticky elements where they belong.
            self.resize(width, min(self.evaluate("document.documentElement.scrollHeight"), 12_000), is_phone)
            shot = self.call("Page.captureScreenshot", format="png")["data"]
            pathlib.Path(self.folder).mkdir(parents=True, exist_ok=True)
            pathlib.Path(self.folder, f"{name}-{view}.png").write_bytes(base64.b64decode(shot))
            self.resize(width, height, is_phone)


def literal(text: str) -> str:
    """A JavaScript string to search for, with spaces as in TEXT."""
    return json.dumps(" ".join(text.split()))


def complaints_of_events(events: list[Any], origin: str) -> Iterator[str]:
    """Complaints about errors, dialogs and requests. A failed API call is not an error of the page."""
    for event in events:
        method, about = event.get("method"), event.get("params", {})
        if method == "Log.entryAdded":
            entry = about["entry"]
            is_call = entry["source"] == "network" and entry.get("url", "").startswith(f"{origin}api/")
            if entry["level"] == "error" and not is_call:
                yield f"console error: {entry['text']} {entry.get('url', '')}"
        elif method == "Runtime.consoleAPICalled" and about["type"] in ("error", "assert"):
            yield "console error: " + " ".join(str(part.get("value", part.get("description"))) for part in about["args"])
        elif method == "Runtime.exceptionThrown":
            details = about["exceptionDetails"]
            yield f"exception: {details.get('exception', {}).get('description', details['text'])}"
        elif method == "Page.javascriptDialogOpening":
            yield f"dialog: {about['message']}"
        elif method == "Network.requestWillBeSent" and not about["request"]["url"].startswith((origin, "data:")):
            yield f"request to another origin: {about['request']['url']}"


def serve(console: Console) -> None:
    commands: dict[str, Callable[[str], None]] = {
        "open": console.open, "expect": console.expect, "absent": console.absent, "query": console.query,
        "click": console.click, "sign-in": console.sign_in, "count": console.count, "check": console.check,
        "plant": console.plant,
    }
    print("ready", flush=True)
    for line in sys.stdin:
        name, _, argument = line.rstrip("\r\n").partition(" ")
        try:
            if name not in commands:
                raise ValueError(f"unknown command '{name}'; use one of {', '.join(commands)}")
            commands[name](argument)
            print("ok", flush=True)
        except (RuntimeError, OSError, ValueError) as error:
            print("error:", *str(error).split(), flush=True)


def main() -> None:
    if len(sys.argv) not in (3, 4):
        sys.exit("usage: check_console.py BROWSER URL [FOLDER FOR SCREENSHOTS]")
    with tempfile.TemporaryDirectory(prefix="check-console-", ignore_cleanup_errors=True) as profile:
        browser = reports.Browser(sys.argv[1], profile)
        try:
            serve(Console(browser, sys.argv[2], "".join(sys.argv[3:])))
        except (RuntimeError, OSError) as error:
            print("error:", *str(error).split(), flush=True)
            sys.exit(1)
        finally:
            browser.close()


if __name__ == "__main__":
    main()
