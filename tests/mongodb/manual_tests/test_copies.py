"""The long checks do not read the manual. These tests compare it with the copies that they use instead."""

import re
import unittest
from pathlib import Path

import mongo_differences
import sql

ROOT = Path(__file__).resolve().parents[3]


def listed_differences(section):
    page = (ROOT / "docs/differences.md").read_text(encoding="utf-8")
    text = page.split(f"\n## {section}\n")[1].split("\n## ")[0]
    return set(re.findall(r"^\| `([a-z-]+)` \|", text, re.MULTILINE))


class Copies(unittest.TestCase):
    def test_the_allow_lists_are_the_documented_differences(self):
        self.assertEqual(listed_differences("SQL"), set(sql.DIFFERENCES))
        self.assertEqual(listed_differences("Corner cases in `json` databases"), set(mongo_differences.DIFFERENCES))

    def test_each_copied_command_is_a_line_or_a_code_span_of_its_page(self):
        for copy in ("packaging/guest", "tests/deployment", "tests/shell/scripting"):
            sections = (ROOT / copy / "manual.txt").read_text(encoding="utf-8").split("\n\n# ")[1:]
            self.assertTrue(sections, copy)

            for section in sections:
                page, *commands = section.splitlines()
                text = (ROOT / page).read_text(encoding="utf-8")
                printed = {line.strip() for line in text.splitlines()} | set(re.findall(r"`([^`\n]+)`", text))
                outdated = [command for command in commands if command.strip() not in printed]
                self.assertEqual(outdated, [], f"{copy}/manual.txt differs from {page}")
