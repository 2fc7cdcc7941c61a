#!/usr/bin/python3
"""Tests that check_docs.py finds each kind of mistake, and accepts what is right."""

import unittest

import check_docs


def findings(files):
    return check_docs.Checker(files).run()


class Links(unittest.TestCase):
    def test_files_folders_and_images(self):
        files = {"docs/a.md": "# A\n[b](b.md) [src](../src) [web](https://example.org/docs/x.md)\n"
                              "[gone](gone.md)\n![picture](gone.svg)\n\n`[code](no.md)`\n",
                 "docs/b.md": "# B\n```\n[code](no.md)\n```\n[by name][name]\n\n[name]: lost.md\n", "src/a.cc": ""}
        self.assertEqual(findings(files), ["docs/a.md:3: broken link: there is no docs/gone.md",
                                           "docs/a.md:4: broken link: there is no docs/gone.svg",
                                           "docs/b.md:5: broken link: there is no docs/lost.md"])

    def test_anchors(self):
        files = {"a.md": "# A\n[1](b.md#quotapml-what-is-admitted) [2](b.md#again-1) [3](#a) [4](b.md#ttl_max)\n"
                         "[5](b.md#again-2)\n[6](#b)\n[7](b.md#comment)\n",
                 "b.md": "# B\n## `quota.pml`: What is admitted?\n## Again\n## Again\n## `ttl_max`\n"
                         "```sh\n# comment\n```\n"}
        self.assertEqual(findings(files), ["a.md:3: broken link: b.md has no heading #again-2",
                                           "a.md:4: broken link: a.md has no heading #b",
                                           "a.md:5: broken link: b.md has no heading #comment"])

    def test_pages_that_code_names(self):
        files = {"docs/new.md": "# New\n",
                 "a.cc": '// docs/new.md#new.\n"see docs/OLD.md"\n// /usr/share/doc/holdfast/docs/gone.md\n'}
        self.assertEqual(findings(files), ["a.cc:2: broken link: there is no docs/OLD.md",
                                           "a.cc:3: broken link: there is no docs/gone.md"])

    def test_the_index_lists_every_page(self):
        files = {"docs/README.md": "# Index\n[a](a.md) [formats](formats/README.md)\n",
                 "docs/a.md": "# A\n[b](b.md)\n", "docs/b.md": "# B\n",
                 "docs/formats/README.md": "# Formats\n[c](c.md)\n", "docs/formats/c.md": "# C\n"}
        self.assertEqual(findings(files), ["docs/b.md:1: docs/README.md does not list this page"])


class Form(unittest.TestCase):
    def test_one_title(self):
        self.assertEqual(findings({"a.md": "## A\n```\n# code\n```\n"}), ["a.md:1: 0 titles of level 1, must be one"])

    def test_only_prose_has_a_limit_on_lines(self):
        fits, long = "x" * 120, "x" * 121
        page = f"# A\n{fits}\n{long}\n\n- {fits}\n\n```\n{long}\n```\n\n| a |\n|---|\n| {long} |\n"
        self.assertEqual(findings({"a.md": page}), ["a.md:3: a line of 121 characters, the limit is 120",
                                                    "a.md:5: a line of 122 characters, the limit is 120"])

    def test_tables(self):
        page = f"# A\n\n| a | |\n|---|---|\n| [{'x' * 160}](#a) | `a\\|b` |\n| {'x' * 161} | |\n| `a|b` | c |\n"
        self.assertEqual(findings({"a.md": page}),
                         ["a.md:3: an empty table header",
                          "a.md:6: a table cell of 161 characters, the limit is 160: write a paragraph",
                          "a.md:7: a row with another number of cells than its header"])

    def test_rule_numbers_stay_out_of_pages_for_users(self):
        page = "# A\n\nQ7 says so, unlike S3.\n"
        self.assertEqual(findings({"docs/concepts/a.md": page, "docs/internals/a.md": page}),
                         ["docs/concepts/a.md:3: the rule number Q7 on a page for users: state the rule"])


class Guides(unittest.TestCase):
    CHANGELOG = "# Changelog\n## Unreleased\n## 0.4.0\n## 0.3.0 (2026-01-31)\n"
    FINDING = "docs/guides/a.md:3: {} in a guide: move it to docs/operating/upgrade.md"

    def findings(self, text, path="docs/guides/a.md"):
        return findings({"CHANGELOG.md": self.CHANGELOG, path: f"# A\n\n{text}\n"})

    def test_feature_levels(self):
        for text in ("It needs feature level 6.", "Feature\nlevels rise.", "From level 7, it works.",
                     "Run `holdfast feature-level`.", "    initial_feature_level = 7", "`cluster.initialFeatureLevel`"):
            with self.subTest(text):
                self.assertEqual(self.findings(text), [self.FINDING.format("a feature level")])

    def test_releases(self):
        for text in ("It is new in 0.3.0.", "Holdfast 0.4.0 differs.", "`98848d7` refuses it.", "    run  # 0.3.0"):
            with self.subTest(text):
                self.assertEqual(self.findings(text), [self.FINDING.format("a release")])

    def test_artifacts_alarms_and_other_numbers_are_allowed(self):
        for text in ("`holdfast-0.4.0.tgz`", "`holdfast:0.4.0`", "    holdfast 0.4.0 (commit ...)", "10.0.3.0",
                     "0.3.0.1", "client-go 0.34.0", "`--log-level debug`", "`FEATURE_LEVEL_HELD_BACK`"):
            with self.subTest(text):
                self.assertEqual(self.findings(text), [])

    def test_the_rule_covers_four_folders_without_the_upgrade_page(self):
        text = "Release 0.3.0 has feature level 6."
        for folder in ("start", "concepts", "guides", "operating"):
            self.assertEqual(len(self.findings(text, f"docs/{folder}/a.md")), 2, folder)
        for path in ("docs/operating/upgrade.md", "docs/reference/a.md", "docs/internals/a.md"):
            self.assertEqual(self.findings(text, path), [], path)


if __name__ == "__main__":
    unittest.main()
