"""Tests that run_page.py notices each way in which a page can be wrong."""

import unittest

from lib import harness
from manual import run_page


def block(language, *lines):
    return "\n".join([f"```{language}", *lines, "```", ""])


class Runner(unittest.TestCase):
    def assert_fails(self, page, message):
        run_page.isolate()
        with self.assertRaisesRegex(AssertionError, message):
            run_page.follow(page)

    def test_a_right_page_passes(self):
        run_page.follow(
            "<!-- file: greeting -->\n" + block("toml", "it's  $HOME", "and more") +
            block("sh", "holdfast server --data-dir data 2> log &", "server=$!") +
            "<!-- wait until: grep ready log -->\n" +
            block("sh", "cat greeting", "holdfast acquire a", "holdfast acquire a  # held: exit 75") +
            block("text", "it's $HOME", "...", "outcome GRA...") +
            "<!-- not run: it would fail -->\n" + block("sh", "false") + block("sh", "kill $server"))

    def test_a_command_fails(self):
        self.assert_fails(block("sh", "true") + block("sh", "false | cat", "true"), "line 4: a command failed")

    def test_another_exit_code(self):
        self.assert_fails(block("sh", "true  # exit 75"), "a command failed")
        self.assert_fails(block("sh", "false  # exit 75"), "a command failed")

    def test_other_output(self):
        self.assert_fails(block("sh", "echo one; echo two") + block("text", "two", "one"), "no line `one`")

    def test_an_unknown_command_of_dev(self):
        self.assert_fails(block("sh", "./dev nothing"), "a command failed")

    def test_a_page_that_ends_its_shell(self):
        self.assert_fails(block("sh", "exit 0"), "the shell ended")

    def test_commands_cannot_hide_in_other_blocks(self):
        self.assert_fails(block("console", "$ false"), "tag this block")
        self.assert_fails(block("json", "{}"), "no commands")


if __name__ == "__main__":
    harness.main()
