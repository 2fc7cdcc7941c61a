#include "service/cluster/setup/config_edits.h"

#include <gtest/gtest.h>

#include "service/cluster/setup/folder_texts.h"

namespace holdfast::cluster {
namespace {

std::string MergedOrError(const std::string& base, const std::string& edited,
                          const std::string& wanted) {
  const Result<std::string> merged = MergeConfig(base, edited, wanted);
  return merged.ok() ? *merged : merged.error().message;
}

TEST(ConfigEdits, ChangesOnlyTheValue) {
  EXPECT_EQ(
      MergedOrError("[node]\nzone = \"a#\"\n", "# Mine\r\n[node]\r\n  zone = 'a#'  # Why\r\nx = 1",
                    "[node]\nzone = \"b\"\n"),
      "# Mine\r\n[node]\r\n  zone = \"b\"  # Why\r\nx = 1");
  EXPECT_EQ(MergedOrError("a = [1]", "a = [\n  1, # One\n]\nb = 2\n", "a = [3]"),
            "a = [3]\nb = 2\n");
  EXPECT_EQ(MergedOrError("[node]\nzone = 1", "node.zone = 1", "[node]\nzone = 2"),
            "node.zone = 2");
}

TEST(ConfigEdits, AddsAndRemovesWholeIdentities) {
  const std::string first = "[[identity]]\nname = \"a\"\n";
  const std::string second = "[[identity]]\nname = \"a.b\"\nallow = [{ prefix = \"x\" }]\n";
  EXPECT_EQ(MergedOrError(first, first + "scripts = false\n", first + second),
            first + "scripts = false\n\n" + second);
  EXPECT_EQ(MergedOrError(first + second, first + "scripts = false\n" + second, second), second);
  EXPECT_EQ(MergedOrError(first + second, second, first + second), second);
  EXPECT_TRUE(MergedOrError(first, "", first + "role = 'admin'").starts_with("identity.a.role"));
}

TEST(ConfigEdits, NamesWhatItCannotMerge) {
  EXPECT_TRUE(MergedOrError("a = 1", "a = 2", "a = 3").starts_with("a was edited to be 2"));
  EXPECT_TRUE(MergedOrError("a = 1", "\na = ", "a = 3").starts_with("line 2"));
  EXPECT_TRUE(MergedOrError("t.a = 1", "t = { a = 1, b = 2 }", "t.a = 3").starts_with("t.a must"));
  const std::string table = "[[identity]]\nname = 'a'\n";
  EXPECT_FALSE(MergeConfig(table, table + "[[identity.allow]]\nprefix = 'x'\n", "").ok());
}

TEST(ConfigEdits, TheListOfMachinesIsNoEdit) {
  EXPECT_EQ(MergedOrError("cluster.nodes = 1", "cluster.nodes = 2", "cluster.nodes = 3"),
            "cluster.nodes = 3");
}

TEST(ConfigEdits, RetiredSettingsAreNoEdit) {
  const std::string current = "a = 1\n[cluster]\n";
  const std::string old = "a = 1\ninitial_feature_level = 'latest'\n[cluster]\npermit_file = 'p'\n";
  EXPECT_EQ(*ParseSettings(old), *ParseSettings(current));
  EXPECT_EQ(MergedOrError(current, old, current), current);
  EXPECT_EQ(MergedOrError(old, old + "b = 2\n", current), current + "b = 2\n");
}

TEST(ConfigEdits, UpdatesOnlyGeneratedLines) {
  EXPECT_EQ(UpdateLines("a,b\n", "mine\n  a,b\r\n", "a,b,c\n"), "mine\n  a,b,c\r\n");
  EXPECT_EQ(UpdateLines("a,b\n", "a,b,c\n", "a,b,c\n"), "a,b,c\n");
  EXPECT_EQ(UpdateLines("a,b\n", "balancer\n", "a\n"), "balancer\n");
}

}  // namespace
}  // namespace holdfast::cluster
