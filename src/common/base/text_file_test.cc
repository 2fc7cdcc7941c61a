#include "common/base/text_file.h"

#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace holdfast {
namespace {

using testing::ElementsAre;

TEST(TextFile, LinesEndAsOnAnySystem) {
  for (const std::string end : {"\n", "\r\n", "\r"}) {
    std::string text = "\xef\xbb\xbf";
    for (const char* line : {"# the old one last", " one\t", "", "two"}) {
      text.append(line).append(end);
    }
    EXPECT_THAT(LinesOf(text), ElementsAre("# the old one last", "one", "two"));
    EXPECT_THAT(TokensOf(text + "#three"), ElementsAre("one", "two", "#three"));
  }
}

}  // namespace
}  // namespace holdfast
