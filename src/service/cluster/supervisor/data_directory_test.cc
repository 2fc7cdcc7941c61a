// Tests the steps on a machine's data directory that a crash can interrupt.
#include "service/cluster/supervisor/data_directory.h"

#include <gtest/gtest.h>

#include "common/auth/token_hash.h"
#include "common/process/local_server.h"

namespace holdfast::cluster {
namespace {

TEST(DataDirectory, ARepeatedResetKeepsTheFilesOfTheNode) {
  const auto scratch = bench::ScratchDirectory::Create(testing::TempDir());
  const Path data = scratch.value().path();
  for (const char* name : {"before-replace/snapshot-1", "before-replace.partial/log-id",
                           "snapshot-2", "etcd/member/snap/db"}) {
    ASSERT_TRUE(WritePrivateFile(data / name, "bytes").ok());
  }
  ASSERT_TRUE(DataDirectory(data).Reset().ok());
  ASSERT_TRUE(DataDirectory(data).Reset().ok());
  std::set<Path> left;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(data)) {
    left.insert(entry.path().lexically_relative(data));
  }
  EXPECT_EQ(left, (std::set<Path>{"before-replace", "before-replace/log-id",
                                  "before-replace/snapshot-2"}));
}

TEST(DataDirectory, OnlyPartialDatabasesAreRemoved) {
  const auto scratch = bench::ScratchDirectory::Create(testing::TempDir());
  const DataDirectory data(scratch.value().path());
  const Path folder = data.member_path() / "member/snap";
  for (const char* name : {"db", "tmp123", "00000000000000ff.snap.db"}) {
    ASSERT_TRUE(WritePrivateFile(folder / name, "bytes").ok());
  }
  ASSERT_TRUE(data.RemovePartialDatabases().ok());
  EXPECT_FALSE(Exists(folder / "tmp123"));
  EXPECT_TRUE(Exists(folder / "db") && Exists(folder / "00000000000000ff.snap.db"));
}

TEST(DataDirectory, RevocationsAndRenewalsOutlastARepairAndARecovery) {
  const auto scratch = bench::ScratchDirectory::Create(testing::TempDir());
  const DataDirectory data(scratch.value().path());
  const DataDirectory prepared(data.staging_path() / "new");
  for (const char* name : {"tokens", "newest-node.pem", "log-id"}) {
    ASSERT_TRUE(WritePrivateFile(data.path() / name, name).ok());
  }
  ASSERT_TRUE(data.Reset().ok());
  ASSERT_TRUE(prepared.WriteMembership({"a", Phase::kVoter, {1, 1, 1}, 1, {{"a", "a"}}}).ok());
  ASSERT_TRUE(data.CommitRecovery(prepared).ok());
  for (const char* name : {"tokens", "newest-node.pem"}) {
    EXPECT_EQ(ReadOrEmpty(data.path() / name), name);
  }
}

TEST(DataDirectory, AnOverlookedVoterEndsWithASetAsideOrARecovery) {
  const auto scratch = bench::ScratchDirectory::Create(testing::TempDir());
  const DataDirectory data(scratch.value().path());
  ASSERT_TRUE(data.StoreOverlookedVoter("d").ok());
  EXPECT_EQ(data.ReadOverlookedVoter(), "d");
  ASSERT_TRUE(data.SetAside(1).ok());
  EXPECT_EQ(data.ReadOverlookedVoter(), "");

  ASSERT_TRUE(data.StoreOverlookedVoter("d").ok());
  const DataDirectory prepared(data.staging_path() / "new");
  ASSERT_TRUE(prepared.WriteMembership({"a", Phase::kVoter, {1, 2, 1}, 1, {{"a", "a"}}}).ok());
  ASSERT_TRUE(data.CommitRecovery(prepared).ok());
  EXPECT_EQ(data.ReadOverlookedVoter(), "");
}

TEST(DataDirectory, TheRevocationsOfAPermitAreMergedWithThoseOfThePeers) {
  const auto scratch = bench::ScratchDirectory::Create(testing::TempDir());
  const DataDirectory data(scratch.value().path());
  const auto line = [](const char* token) { return auth::LineOfHash(auth::HashOfToken(token)); };
  const std::string longest = "revoked " + line("old") + "\nvalid " + line("new") + " admin\n";
  const std::string shorter = "revoked " + line("other") + "\n";
  ASSERT_TRUE(data.RevokeFileTokens({auth::HashOfToken("permit")}).ok());
  ASSERT_TRUE(data.InheritTokenMemory({auth::TokenMemory::Parse(shorter).value(),
                                       auth::TokenMemory::Parse(longest).value()})
                  .ok());
  EXPECT_EQ(ReadOrEmpty(data.path() / "tokens"),
            "revoked " + line("permit") + "\n" + shorter + longest);
}

}  // namespace
}  // namespace holdfast::cluster
