#include "service/replication/etcd/versions.h"

#include <gtest/gtest.h>

namespace holdfast::etcd {
namespace {

constexpr Usage kPlain{};
constexpr Usage kWithLogin{.authentication = true};
constexpr Usage kAlone{.single_member = true};

TEST(EtcdVersions, WhatTheLogCannotSurviveIsRefused) {
  for (const char* version : {"3.5.0", "3.5.2", "3.5.3", "3.5.5", "3.3.27", "2.3.8"}) {
    EXPECT_NE(WhyRefused(version, kPlain), "") << version;
  }
  for (const char* version : {"3.4.20", "3.4.21"}) {
    EXPECT_NE(WhyRefused(version, kWithLogin), "") << version;
    EXPECT_EQ(WhyRefused(version, kPlain), "") << version;
  }
  EXPECT_EQ(WhyRefused("3.4.22", kWithLogin), "");
  EXPECT_EQ(WhyRefused("3.5.6", kWithLogin), "");
}

TEST(EtcdVersions, OtherFaultsAreNamed) {
  const std::string debian = AdviceOn("3.4.23", kPlain);
  EXPECT_EQ(WhyRefused("3.4.23", kPlain), "");
  EXPECT_NE(debian.find("17780"), std::string::npos) << debian;
  EXPECT_NE(debian.find("3.5.37"), std::string::npos) << debian;
  EXPECT_EQ(debian.find("14370"), std::string::npos) << debian;
  EXPECT_NE(AdviceOn("3.4.19", kAlone).find("14370"), std::string::npos);
  EXPECT_NE(AdviceOn("3.5.30", kWithLogin).find("root role"), std::string::npos);
  for (int patch = 15; patch <= 19; ++patch) {
    const std::string advice = AdviceOn("3.5." + std::to_string(patch), kPlain);
    EXPECT_EQ(advice.find("19406") != std::string::npos, patch >= 16 && patch <= 18) << advice;
  }
  for (const char* good : {"3.4.46", "3.5.37", "3.6.18", "3.7.5", "4.0.0", "of my own"}) {
    EXPECT_EQ(WhyRefused(good, kWithLogin), "") << good;
    EXPECT_EQ(AdviceOn(good, kWithLogin), "") << good;
  }
}

TEST(EtcdVersions, AWatchThatIgnoresPermissionsMattersOnlyWithAuthentication) {
  for (const char* version : {"3.5.32", "3.6.13", "3.7.0"}) {
    EXPECT_NE(AdviceOn(version, kWithLogin).find("can watch"), std::string::npos) << version;
    EXPECT_EQ(WhyRefused(version, kWithLogin), "") << version;
    EXPECT_EQ(AdviceOn(version, kPlain), "") << version;
  }
  for (const char* version : {"3.5.33", "3.6.14", "3.7.1"}) {
    EXPECT_FALSE(AdviceOn(version, kWithLogin).contains("can watch")) << version;
  }
}

TEST(EtcdVersions, ARangeThatIgnoresPermissionsMattersOnlyWithAuthentication) {
  for (const char* version : {"3.5.36", "3.6.17", "3.7.4"}) {
    EXPECT_TRUE(AdviceOn(version, kWithLogin).contains("all keys after it")) << version;
    EXPECT_EQ(WhyRefused(version, kWithLogin), "") << version;
    EXPECT_EQ(AdviceOn(version, kPlain), "") << version;
  }
}

// The operator of a cluster could do nothing about such an alarm.
TEST(EtcdVersions, TheBundledVersionAndLaterOnesRaiseNoAlarm) {
  for (int patch = 30; patch <= 36; ++patch) {
    const std::string version = "3.5." + std::to_string(patch);
    EXPECT_EQ(AdviceOn(version, kPlain), "") << version;
    EXPECT_EQ(AdviceOn(version, kAlone), "") << version;
  }
}

}  // namespace
}  // namespace holdfast::etcd
