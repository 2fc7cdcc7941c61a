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
    EXPECT_THAT(TokensOf(text + "#three"), ElementsAre("one", "two"));
  }
}

TEST(TextFile, ACommentIsNeverAToken) {
  EXPECT_THAT(TokensOf("####################\n#rotated in May\n \t#indented\n#\n"), ElementsAre());
  EXPECT_THAT(TokensOf("one  # ops\ntwo\t#ops # May\nthree #\nfo#ur#\n"),
              ElementsAre("one", "two", "three", "fo#ur#"));
}

}  // namespace
}  // namespace holdfast
