"""Uses the laboratory's page in Chromium, with the mouse and with the keyboard.

Called by check-reports.sh: check_lab.py BROWSER URL [FOLDER FOR SCREENSHOTS]. With a folder, it also prints
how fast the page is. If MERIDIAN names the program, each run must equal that of `meridian lab run`.
"""

import base64
import importlib
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from typing import Any
from xml.etree import ElementTree

reports = importlib.import_module("check-reports")

WIDTH, HEIGHT = 1366, 768
KEY_CODES = {"Tab": 9, "Enter": 13, " ": 32, "End": 35, "Home": 36, "ArrowRight": 39, "ArrowUp": 38, "ArrowDown": 40, "+": 187}
FRAME = "new Promise((done) => requestAnimationFrame(() => setTimeout(done)))"
# Keeps the last answer that the page has read, and the place of each text on a canvas.
SPY = """{
  const parse = JSON.parse;
  JSON.parse = (text) => { const value = parse(text); return value.run ? (globalThis.lastAnswer = value) : value; };
  const canvas = CanvasRenderingContext2D.prototype, { fillText, scale } = canvas;
  canvas.scale = function (...factors) { this.canvas.labels = []; scale.apply(this, factors); };
  canvas.fillText = function (text, x, y) {
    const { width, actualBoundingBoxAscent: above, actualBoundingBoxDescent: below } = this.measureText(text);
    this.canvas.labels.push([text, x, x + width, y - above, y + below, this.fillStyle]);
    fillText.call(this, text, x, y);
  };
}"""
OVERLAPS = """[...document.querySelectorAll("canvas")].flatMap(({ labels }) => labels.flatMap((one, at) => labels.slice(0, at)
  .filter((it) => it[1] < one[2] && one[1] < it[2] && it[3] < one[4] && one[3] < it[4]).map((it) => [it[0], one[0]])))"""
# Zooms from the whole run to one message, and returns the sorted times of the frames.
ZOOM = """(async () => {
  const times = [];
  for (let step = 0; step < 120; step++) {
    const began = performance.now();
    document.querySelector(".lanes").dispatchEvent(new WheelEvent("wheel", { deltaY: -25, clientX: 900 }));
    await new Promise(requestAnimationFrame);
    times.push(performance.now() - began);
  }
  return times.sort((one, other) => one - other);
})()"""
EVERY_FAULT = """duration = '4s'
network = { regions = ['<img src=x>', '</script>'], distance = '1ms', loss = '1%' }
cluster.lease = '300ms'
workload = { name = 'bank', isolation = 'snapshot', pause = '5ms' }
clocks.servers = { poll = '1s', wave = { amplitude = '50ppm', period = '1s' } }
clocks.c1.replay.data = "0,0\\n4,9ms"
events = [{ at = '1s', crash = 'leader', for = '1s' }, { at = '2.5s', partition = 'n2', for = '0.5s' }]
"""


class Page:
    """The page in a new tab."""

    def __init__(self, browser: Any, address: str) -> None:
        self.browser = browser
        target = browser.call("Target.createTarget", url="about:blank")["targetId"]
        self.session = browser.call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        for domain in ("Page", "Log", "Runtime", "Network"):
            self.call(f"{domain}.enable")
        self.call("Emulation.setDeviceMetricsOverride", width=WIDTH, height=HEIGHT, deviceScaleFactor=1, mobile=False)
        self.call("Page.addScriptToEvaluateOnNewDocument", source=SPY)
        browser.events[:] = [event for event in browser.events if event.get("method") != "Page.loadEventFired"]
        self.call("Page.navigate", url=address)
        browser.wait_for("Page.loadEventFired")
        self.settle()

    def call(self, method: str, **parameters: Any) -> Any:
        return self.browser.call(method, self.session, **parameters)

    def evaluate(self, expression: str) -> Any:
        answer = self.call("Runtime.evaluate", expression=expression, awaitPromise=True, returnByValue=True)
        if "exceptionDetails" in answer:
            raise RuntimeError(answer["exceptionDetails"])
        return answer["result"].get("value")

    def get(self, selector: str, member: str = "textContent") -> Any:
        return self.evaluate(f"document.querySelector({json.dumps(selector)}).{member}")

    def wait(self, condition: str) -> None:
        self.evaluate(f"(async () => {{ while (!({condition})) await {FRAME}; await {FRAME}; }})()")

    def settle(self) -> None:
        self.wait("document.querySelector('main').ariaBusy === 'false'")

    def click(self, selector: str, across: float = 0.5) -> None:
        box = self.get(selector, "getBoundingClientRect().toJSON()")
        x, y = box["x"] + across * box["width"], box["y"] + box["height"] / 2
        for kind, buttons in (("mousePressed", 1), ("mouseReleased", 0)):
            self.call("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", buttons=buttons, clickCount=1)
        self.settle()

    def press(self, selector: str, *keys: str) -> None:
        """Reaches a control with the Tab key, presses the keys, and waits for the result."""
        for _ in range(60):
            position = self.get(selector, "compareDocumentPosition(document.activeElement)")
            if position == 0:
                break
            self.key("Tab", modifiers=8 if position == 4 else 0)
        else:
            raise RuntimeError(f"the Tab key does not reach {selector}")
        for key in keys:
            self.key(key)
        self.settle()

    def key(self, key: str, modifiers: int = 0) -> None:
        for kind in ("keyDown", "keyUp"):
            self.call(
                "Input.dispatchKeyEvent", type=kind, key=key, text="\r" if key == "Enter" else "",
                modifiers=modifiers, windowsVirtualKeyCode=KEY_CODES[key],
            )

    def write(self, scenario: str) -> None:
        self.get("#text", "focus()")
        self.get("#text", "select()")
        self.call("Input.insertText", text=scenario)

    def expect(self, selector: str, pattern: str, member: str = "textContent") -> None:
        text = self.get(selector, member)
        assert re.search(pattern, text), f"{selector} lacks '{pattern}': {text[:300]} {self.get('#error')}"

    def look(self, name: str) -> None:
        """Checks that the page fills the screen, that no labels overlap, and that the program has the same run."""
        size = [self.get("html", member) for member in ("scrollWidth", "scrollHeight")]
        assert size == [WIDTH, HEIGHT], f"{name} needs {size} pixels"
        assert self.get(".machines", "clientHeight") - self.get(".lanes", "clientHeight") < 30, f"{name} wastes room"
        assert not (overlaps := self.evaluate(OVERLAPS)), f"{name}: {overlaps}"
        self.check_colours(name)
        if program := os.environ.get("MERIDIAN"):
            self.compare(os.path.abspath(program), name)
        for folder in sys.argv[3:]:
            print(f"{name}: the run took {self.get('#status')}")
            shot = self.call("Page.captureScreenshot", format="png")["data"]
            pathlib.Path(folder, f"{name}.png").write_bytes(base64.b64decode(shot))

    def check_colours(self, name: str) -> None:
        """An interval has a width, and is red only if a clock has left its bound."""
        red = self.evaluate("getComputedStyle(document.body).getPropertyValue('--fails').trim()")
        figures = {it["name"]: it["value"] for it in self.evaluate("lastAnswer.figures")}
        for text, *_, colour in self.get(".lanes", "labels"):
            if ends := re.match(r"\[(\S+), (\S+)\] ", text):
                assert ends[1] != ends[2], f"{name}: {text} has no width"
                assert colour != red or figures["error beyond the bound"] > 0, f"{name}: {text} is red"

    def compare(self, program: str, name: str) -> None:
        answer = json.loads(self.evaluate("JSON.stringify(lastAnswer)"))
        with tempfile.TemporaryDirectory() as folder:
            pathlib.Path(folder, "scenario.toml").write_text(answer["text"], encoding="utf-8")
            command = [program, *shlex.split(answer["command"])[1:], "--json"]
            printed = subprocess.run(command, cwd=folder, capture_output=True, check=False).stdout
            report = pathlib.Path(folder, "lab-out/scenario/report.html").read_text(encoding="utf-8")
        assert json.loads(printed)["figures"] == answer["figures"], f"{name}: the program has other figures"
        run = json.loads(re.findall(r'application/json">(.*?)</script>', report)[0])
        assert run == answer["run"], f"{name}: the program has another timeline"


def crash_the_leader(page: Page) -> None:
    page.expect("#verdicts", "✓ Availability")
    page.look("start")
    page.click(".latency", across=0.35)
    page.expect(".machine:has(#crash-n1)", "leads g1")
    page.click("#crash-n1")
    page.expect("#text", r'at = "1\d{3}[.\d]*ms"\ncrash = "n1"', "value")
    page.expect("#verdicts", "✗ Availability")
    page.look("crash")
    page.press(".timeline select", "Home", "ArrowDown")
    page.expect(".timeline select", "n[23] is elected in g1", "selectedOptions[0].text")
    page.look("election")
    # The address follows the view, which is now shorter than 100 ms.
    page.wait(r"location.hash.match(/at=(\d+)_(\d+)/)?.slice(1).reduce((start, end) => end - start) < 1e5")
    seen = "[lastAnswer.run, document.querySelector('.lanes').toDataURL()]"
    original, address = page.evaluate(seen), page.evaluate("location.href")
    assert Page(page.browser, address).evaluate(seen) == original, "the copied address shows another run"
    Page(page.browser, address[:-9]).expect("#error", "damaged in its part “run”")


def use_the_keyboard(page: Page) -> None:
    page.press("[name=drift]", "End")
    page.expect("#verdicts", "✗ Consistency.*stale read")
    page.expect(".story", r"T1 .* writes row \d+ = \d+")
    page.look("anomaly")
    page.press(".lanes", "ArrowRight", "ArrowRight")
    page.expect(".story", "receives “commit”")
    page.press(".lanes", "Home", "+", " ")
    page.expect(".play", "Pause")
    page.press(".lanes", " ")
    page.expect(".play", "Play")
    page.press("[name=epsilon]", "End")
    page.expect("#verdicts", "✓ Consistency")
    page.click(".latency")
    for control in ("#cut-c1", "#cut-n1", "#clock-n2"):
        page.press(control, "Enter")
    page.expect("#text", r'(?s)cut = \["c1", "n1"\].*clock = "n2"', "value")


def take_the_lessons(page: Page) -> None:
    for number in range(1, 13):
        page.press("#lesson", "ArrowDown")
        page.expect("#solution", "Not solved")
        page.look(f"lesson-{number}")
        clocks, lanes = (page.get(row, "clientHeight") for row in (".clocks", ".machines"))
        assert (clocks > lanes) == (number in (3, 9, 10, 11, 12)), f"lesson {number}: clocks {clocks}, lanes {lanes}"
        for key in ["Home"] + ["ArrowRight"] * 6:
            if page.get("#solution").startswith("Not"):
                page.press("#knobs input", key)
        page.expect("#solution", "^Solved")
        page.look(f"lesson-{number}-solved")
        page.expect("#text", re.escape(page.get("#knobs span")), "value")
        page.press(".timeline select", "End", "ArrowUp", "ArrowUp")
        page.expect(".lanes", r"\[-?[\d.]+, [\d.]+\] ", "labels.join()")
        page.look(f"lesson-{number}-near")
    page.get(".lanes", "getContext('2d').fillText('planted', ...(([, x, , , y]) => [x, y])(document.querySelector('.lanes').labels[0]))")
    assert page.evaluate(OVERLAPS), "the check misses a planted label"


def give_a_talk(page: Page) -> None:
    """Hides the editor, and saves the lesson on lying masters as a picture."""
    page.press("#lesson", "End", "ArrowUp", "ArrowUp")
    narrow = page.get(".lanes", "clientWidth")
    page.click("#talk")
    assert page.get("#text", "clientWidth") == 0 and page.get(".lanes", "clientWidth") > narrow + 300
    page.look("talk")
    with tempfile.TemporaryDirectory() as folder:
        page.browser.call("Browser.setDownloadBehavior", behavior="allow", downloadPath=folder)
        page.click("[title='Save the view as SVG']")
        saved = pathlib.Path(folder, "timeline.svg")
        while not saved.exists():
            page.evaluate(FRAME)
        texts = {text.text for text in ElementTree.parse(saved).iterfind(".//{*}text")}
        for copy in sys.argv[3:]:
            shutil.copy(saved, copy)
    drawn = {text for canvas in (".lanes", ".clocks", ".poll") for text, *_ in page.get(canvas, "labels")}
    assert "✗ rejected" in drawn and drawn <= texts, f"the picture lacks {drawn - texts}"


def edit_the_scenario(page: Page) -> None:
    page.write("duration = '1s'\nclocks.all.epsilon = '15ms'")
    page.settle()
    page.expect("[name=epsilon]", "^5$", "value")
    page.write("\nduration = '999h'")
    page.settle()
    page.expect("#error", "line 2: `duration`")
    page.write("clocks.n1.replay = 'Cargo.toml'")
    page.settle()
    page.expect("#error", "reads no further files")
    page.write("duration = '1h'\nworkload.pause = '1s'\ncluster = { servers = 90, leaders = 90 }")
    page.wait("document.getElementById('status').textContent === 'running'")
    page.click("#run")
    page.expect("#status", "cancelled")
    page.write(EVERY_FAULT)
    page.settle()
    page.expect(".machines", "<img src=x>")
    page.expect("#numbers", "<img src=x>")
    page.look("faults")


def measure_zooming(page: Page) -> None:
    page.write("duration = '1min'\nworkload = { name = 'mixed', clients = 4, rounds = 2500, pause = '5ms' }")
    page.settle()
    page.expect("#verdicts", "10,000 transactions")
    page.press(".lanes", "Home")
    page.look("long")
    times = page.evaluate(ZOOM)
    print(f"a frame while zooming: median {times[60]:.0f} ms, 95th percentile {times[113]:.0f} ms")


def main() -> None:
    address = sys.argv[2]
    uses = [crash_the_leader, use_the_keyboard, take_the_lessons, give_a_talk, edit_the_scenario]
    with tempfile.TemporaryDirectory(prefix="check-lab-", ignore_cleanup_errors=True) as profile:
        browser = reports.Browser(sys.argv[1], profile)
        try:
            for use in uses + [measure_zooming] * len(sys.argv[3:]):
                use(Page(browser, address))
        finally:
            browser.close()
    own = (f"request: {address.rpartition('/')[0]}/", "request: blob:")
    complaints = [it for it in reports.complaints_of_events(browser.events, address) if not it.startswith(own)]
    print("\n".join(complaints) or f"{address}: no complaints")
    sys.exit(1 if complaints else 0)


if __name__ == "__main__":
    main()
