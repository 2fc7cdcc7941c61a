#include "service/replication/etcd/login.h"

#include <gtest/gtest.h>

namespace holdfast::etcd {
namespace {

constexpr Login::Time kFirstLogin{};

Login LoggedInWithOldPassword() {
  Login login;
  login.SetPassword("old");
  EXPECT_EQ(login.Begin(kFirstLogin), "old");
  login.OnAccepted("token");
  return login;
}

TEST(Login, ARefreshIsRateLimitedAndKeepsTheTokenUntilItSucceeds) {
  Login login = LoggedInWithOldPassword();
  const Login::Time later = kFirstLogin + Login::kRefreshInterval;
  EXPECT_FALSE(login.MayRefresh(later - Millis(1)));
  ASSERT_TRUE(login.MayRefresh(later));
  login.Begin(later);
  EXPECT_FALSE(login.MayRefresh(later + Login::kRefreshInterval));
  login.OnOtherFailure();
  EXPECT_EQ(login.token(), "token");
  login.Begin(later);
  login.OnAccepted("next");
  EXPECT_EQ(login.token(), "next");
}

TEST(Login, UsesTheOldPasswordUntilEtcdKnowsTheNewOne) {
  Login login = LoggedInWithOldPassword();
  login.SetPassword("new");
  EXPECT_EQ(login.Begin(kFirstLogin), "new");
  ASSERT_TRUE(login.OnWrongPassword());
  EXPECT_EQ(login.Begin(kFirstLogin), "old");
  login.OnAccepted("next");
  EXPECT_EQ(login.Begin(kFirstLogin), "new");
}

TEST(Login, DoesNotRetryWhenBothPasswordsAreWrong) {
  Login login = LoggedInWithOldPassword();
  login.SetPassword("new");
  login.Begin(kFirstLogin);
  ASSERT_TRUE(login.OnWrongPassword());
  login.Begin(kFirstLogin);
  EXPECT_FALSE(login.OnWrongPassword());
  EXPECT_EQ(login.Begin(kFirstLogin), "new");
  EXPECT_FALSE(login.OnWrongPassword());
}

}  // namespace
}  // namespace holdfast::etcd
