#include "service/cluster/setup/token_lists.h"

#include <string>

#include <gtest/gtest.h>

namespace holdfast::cluster {
namespace {

TEST(TokenLists, ACommentIsNeverHashed) {
  const std::string comments = "####################\n#rotated-in-January\nThe operators' tokens\n";
  EXPECT_EQ(HashTokens(comments + "0123456789abcdef  # ops\n"),
            comments + HashTokens("0123456789abcdef"));
}

}  // namespace
}  // namespace holdfast::cluster
