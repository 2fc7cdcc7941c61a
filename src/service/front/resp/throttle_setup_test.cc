// Tests which requests the first CL.THROTTLE of a connection sends.
#include "service/front/resp/throttle_setup.h"

#include <gtest/gtest.h>

#include "common/base/errors.h"

namespace holdfast::resp {
namespace {

engine::Reply Succeeded() {
  return {.answer = core::Outcome(core::TokensTaken{})};
}

ThrottleSetup MakeSetup() {
  return ThrottleSetup(core::Command{"ann", "redis-3", core::TakeTokens{}});
}

template <typename Body>
bool Sends(const ThrottleSetup& setup) {
  return std::holds_alternative<Body>(std::get<core::Command>(setup.BuildRequest()).body);
}

TEST(ThrottleSetup, CreatesTheNamespaceOnce) {
  ThrottleSetup setup = MakeSetup();
  ASSERT_FALSE(setup.OnReply({.answer = NotFoundError("")}));
  EXPECT_TRUE(Sends<core::ChangeNamespace>(setup));
  ASSERT_FALSE(setup.OnReply(Succeeded()));
  EXPECT_TRUE(Sends<core::TakeTokens>(setup));
  EXPECT_TRUE(setup.OnReply({.answer = NotFoundError("")}));
}

TEST(ThrottleSetup, NeverRepeatsATakeThatMayHaveBeenApplied) {
  EXPECT_TRUE(MakeSetup().OnReply({.answer = UnknownOutcomeError("")}));
  EXPECT_TRUE(MakeSetup().OnReply(Succeeded()));
}

}  // namespace
}  // namespace holdfast::resp
