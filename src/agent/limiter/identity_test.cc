// Tests that an agent's identity survives restarts and power cuts, and that only one process holds
// it.
#include "agent/limiter/identity.h"

#include <gtest/gtest.h>

#include "common/storage/testing/simulated_file_system.h"

namespace holdfast::agent {
namespace {

class IdentityTest : public testing::Test {
 protected:
  Result<Identity> Open(const std::string& name = {}) {
    return Identity::Open(files, "state", name);
  }

  storage::SimulatedFileSystem files;
};

TEST_F(IdentityTest, KeepsItsIdAndCountsItsIncarnations) {
  std::string id;
  {
    Result<Identity> first = Open();
    ASSERT_TRUE(first.ok());
    id = first->id();
    EXPECT_EQ(first->start(), 0U);
    EXPECT_TRUE(first->BeginIncarnation().ok());
    EXPECT_TRUE(first->BeginIncarnation().ok());
  }
  Result<Identity> second = Open();
  ASSERT_TRUE(second.ok());
  EXPECT_EQ(second->id(), id);
  EXPECT_EQ(second->start(), 2U);
}

TEST_F(IdentityTest, TheIncarnationNumberSurvivesAPowerCut) {
  {
    Result<Identity> identity = Open("shop-1");
    ASSERT_TRUE(identity.ok() && identity->BeginIncarnation().ok());
  }
  files.CrashPower(1, [](const storage::Unsynced&) { return storage::Fate::kDropped; });
  const Result<Identity> again = Open();
  ASSERT_TRUE(again.ok());
  EXPECT_EQ(again->id(), "shop-1");
  EXPECT_EQ(again->start(), 1U);
}

TEST_F(IdentityTest, OneAgentHasTheDirectory) {
  const Result<Identity> first = Open();
  ASSERT_TRUE(first.ok());
  const Result<Identity> second = Open();
  ASSERT_FALSE(second.ok());
  EXPECT_EQ(second.error().code, ErrorCode::kBusy);
  EXPECT_NE(second.error().message.find("its own state directory"), std::string::npos);
}

TEST_F(IdentityTest, ADirectoryHasOneName) {
  {
    Result<Identity> identity = Open("shop-1");
    ASSERT_TRUE(identity.ok() && identity->BeginIncarnation().ok());
  }
  EXPECT_TRUE(Open("shop-1").ok());
  const Result<Identity> other = Open("shop-2");
  ASSERT_FALSE(other.ok());
  EXPECT_EQ(other.error().field, "name");
  EXPECT_FALSE(Open("Shop 1").ok());
}

TEST_F(IdentityTest, WithoutADirectoryEachProcessIsANewAgent) {
  Result<Identity> one = Identity::Open(files, "", "");
  const Result<Identity> two = Identity::Open(files, "", "");
  ASSERT_TRUE(one.ok() && two.ok());
  EXPECT_NE(one->id(), two->id());
  EXPECT_TRUE(one->BeginIncarnation().ok());
  EXPECT_EQ(one->start(), 1U);
  EXPECT_FALSE(Identity::Open(files, "", "shop-1").ok());
}

TEST_F(IdentityTest, SaysThatTheFileIsDamaged) {
  ASSERT_TRUE(files.CreateDirectory("state").ok());
  for (const char* text : {"", "shop-1", "shop-1\nmany\n", "Shop\n1\n"}) {
    auto file = files.Create("state/agent");
    ASSERT_TRUE(file.ok());
    ASSERT_TRUE((*file)->WriteAt(0, text).ok());
    const Result<Identity> identity = Open();
    ASSERT_FALSE(identity.ok()) << text;
    EXPECT_EQ(identity.error().code, ErrorCode::kCorrupt) << text;
    ASSERT_TRUE(files.Remove("state/agent").ok());
  }
}

}  // namespace
}  // namespace holdfast::agent
