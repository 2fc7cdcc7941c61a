#include "common/base/suggest.h"

#include <gtest/gtest.h>

namespace holdfast {
namespace {

TEST(Suggest, CountsEdits) {
  EXPECT_EQ(EditDistance("kitten", "sitting"), 3U);
  EXPECT_EQ(EditDistance("", "abc"), 3U);
}

TEST(Suggest, NamesOnlyWhatIsClose) {
  const std::vector<std::string> names = {"listen", "list", "segment_bytes"};
  EXPECT_EQ(DidYouMean("lisen", names), "; did you mean listen?");
  EXPECT_EQ(DidYouMean("segment", names), "; did you mean segment_bytes?");
  EXPECT_EQ(DidYouMean("port", names), "");
  EXPECT_EQ(DidYouMean("", names), "");
  EXPECT_EQ(DidYouMean(std::string(100'000, 'l'), names), "");
}

}  // namespace
}  // namespace holdfast
