"""Every diagram of the built-in course is whole and aligned on the audience's page and in the handout."""

from playwright import async_api

from pghalab.course.diagrams import find_diagrams
from pghalab.course.handout.html import write_head
from pghalab.course.templating import LabNames
from pghalab.markdown import parse_markdown, to_html
from pghalab.presenter.audience.entries import PageEntry
from pghalab.presenter.audience.feed import PageStatus
from tests.support.course.diagrams import PREFIXES, fence, list_course_diagrams, list_joints
from tests.support.web.browser import LAPTOP, PHONE, chromium

READ_PICTURES = """() => [...document.querySelectorAll(".diagram svg")].map((svg) => {
  const cells = [];
  for (const text of svg.querySelectorAll("text")) {
    const row = Math.floor(text.getAttribute("y") / 20);
    const centres = text.getAttribute("x").split(" ");
    [...text.textContent].forEach((letter, at) => letter.trim() && cells.push([row, Math.floor(centres[at] / 10)]));
  }
  for (const path of svg.querySelectorAll("path")) {
    for (const [, x, y] of path.getAttribute("d").matchAll(/M(\\d+) (\\d+)/g)) cells.push([y / 20, x / 10]);
  }
  return cells;
})"""
READ_BLOCKS = """() => [...document.querySelectorAll("pre.diagram")].map((block) => {
  const probe = Object.assign(document.createElement("span"), { style: "width: 100ch; position: absolute" });
  block.append(probe);
  const width = probe.getBoundingClientRect().width / 100;
  probe.remove();
  const style = getComputedStyle(block);
  const box = block.getBoundingClientRect();
  const cells = [];
  const walker = document.createTreeWalker(block, NodeFilter.SHOW_TEXT);
  while (walker.nextNode()) {
    [...walker.currentNode.data].forEach((letter, at) => {
      const range = new Range();
      range.setStart(walker.currentNode, at);
      range.setEnd(walker.currentNode, at + 1);
      const { left, top, height } = range.getBoundingClientRect();
      const middle = top + height / 2 - box.top - parseFloat(style.paddingTop);
      const row = Math.floor(middle / parseFloat(style.lineHeight));
      if (letter.trim()) cells.push([row, Math.round((left - box.left - parseFloat(style.paddingLeft)) / width)]);
    });
  }
  return block.scrollWidth > block.clientWidth ? [] : cells;
})"""
"""Both return the row and the column in which the browser has drawn each character of each diagram."""


def list_cells(markdown):
    (diagram,) = find_diagrams(markdown)
    return [[y, x] for y, row in enumerate(diagram.rows) for x, letter in enumerate(row) if letter != " "]


async def test_diagrams_of_the_course_are_whole_in_a_browser(served):
    content, _, url = served
    texts = []
    for place in list_course_diagrams():
        for prefix in PREFIXES:
            texts.append(LabNames(prefix).adapt_text(fence(*place.diagram.rows)))
            (adapted,) = find_diagrams(texts[-1])
            assert list(map(list_joints, adapted.rows)) == list(map(list_joints, place.diagram.rows))
    expected = list(map(list_cells, texts))
    content.set_status(PageStatus("pgha", "", "step"))
    content.set_entry(PageEntry("step", 0, "1 First", "Pictures", "\n\n".join(texts)))
    handout = write_head("Diagrams") + "".join(to_html(block) for text in texts for block in parse_markdown(text))
    async with async_api.async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=chromium(), args=["--no-sandbox"])
        for size in (PHONE, LAPTOP):
            page = await browser.new_page(viewport=size)
            await page.goto(url)
            await async_api.expect(page.locator(".diagram")).to_have_count(len(texts), timeout=20_000)
            assert list(map(sorted, await page.evaluate(READ_PICTURES))) == expected
            assert await page.evaluate("document.documentElement.scrollWidth") == size["width"]
            await page.goto("about:blank")
            await page.set_content(handout)
            assert await page.evaluate(READ_BLOCKS) == expected
        await browser.close()
