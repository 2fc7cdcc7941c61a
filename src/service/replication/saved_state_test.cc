// Tests the backup of a cluster whose etcd changes or fails while it is read.
#include "service/replication/saved_state.h"

#include <gtest/gtest.h>

#include "common/base/errors.h"
#include "common/storage/testing/simulated_file_system.h"
#include "service/replication/node_directory.h"
#include "service/replication/testing/fake_etcd.h"

namespace holdfast::engine {
namespace {

namespace wire = journal::etcd;

class ClusterBackupTest : public testing::Test {
 protected:
  static constexpr std::uint64_t kEntries = 200;

  ClusterBackupTest() {
    EXPECT_TRUE(NodeDirectory::Open(files_, "node").value()->SetLogId(Id128{1}).ok());
    SetLogInEtcd(Id128{1});
    Append(kEntries);
  }

  void Write(const wire::Operation& operation) { store_.Run({{}, {operation}, {}}); }
  void SetLogInEtcd(const Id128& id) {
    Write(wire::Put{layout_.Cluster(), wire::EncodeRecord(wire::ClusterRecord{1, id, 1, {}, 0})});
  }
  void Append(std::uint64_t count) {
    for (std::uint64_t i = 0; i < count; ++i) {
      journal::Entry entry;
      entry.index = end_.last.index + 1;
      entry.epoch = 1;
      entry.previous_hash = end_.last.hash;
      entry.payload = "batch";
      journal::Advance(end_, entry);
      Write(wire::Put{layout_.Slot(entry.index), wire::EncodeEntry(entry)});
    }
  }
  void TrimAll() {
    Write(wire::Put{layout_.Trim(), wire::EncodeRecord(wire::TrimRecord{kEntries + 1})});
    Write(wire::Delete{layout_.Slot(1), layout_.Slot(kEntries + 1)});
  }

  // Runs `meanwhile` after the first list. The fake has no old revisions, so a copy stands in.
  Result<journal::BackupSummary> Backup(const std::function<void()>& meanwhile = [] {}) {
    wire::FakeEtcd before = store_;
    int calls = 0;
    const auto call = [&](const wire::Txn& txn) -> wire::Answer {
      if (++calls == 3) {
        meanwhile();
      }
      if (failures_-- > 0) {
        return wire::Failure{wire::Certainty::kUnknown, UnavailableError("no response")};
      }
      if (store_.ReadsCompacted(txn)) {
        return wire::Failure{wire::Certainty::kCompacted, NotFoundError("compacted")};
      }
      const bool is_old = std::get<wire::Get>(txn.then[0]).revision == before.revision();
      return (is_old ? before : store_).Run(txn);
    };
    return BackupCluster(files_, "/t", "node", call, "node/backup");
  }

  const wire::Layout layout_{"/t"};
  wire::FakeEtcd store_;
  storage::SimulatedFileSystem files_;
  journal::ChainEnd end_;
  int failures_ = 0;
};

TEST_F(ClusterBackupTest, ATrimMeanwhileDoesNoHarm) {
  EXPECT_EQ(Backup([&] { TrimAll(); }).value().entries, kEntries);
}

TEST_F(ClusterBackupTest, ACompactionMeanwhileDoesNoHarm) {
  const auto compact = [&] {
    Append(10);
    store_.Compact(store_.revision());
  };
  EXPECT_EQ(Backup(compact).value().entries, kEntries);
}

TEST_F(ClusterBackupTest, ATrimmedLogIsNotMistakenForItsEnd) {
  const auto forget = [&] {
    TrimAll();
    store_.Compact(store_.revision());
  };
  EXPECT_EQ(Backup(forget).error().code, ErrorCode::kNotFound);
  EXPECT_FALSE(files_.Exists("node/backup"));
}

TEST_F(ClusterBackupTest, AHoleIsNotMistakenForTheEnd) {
  Write(wire::Delete{layout_.Slot(30), layout_.Slot(180)});
  EXPECT_EQ(Backup().error().code, ErrorCode::kNotFound);
}

TEST_F(ClusterBackupTest, RepeatsAFailedReadAFewTimes) {
  EXPECT_EQ(Backup([&] { failures_ = 4; }).error().code, ErrorCode::kUnavailable);
  EXPECT_EQ(Backup([&] { failures_ = 3; }).value().entries, kEntries);
}

TEST_F(ClusterBackupTest, RefusesAnotherLog) {
  SetLogInEtcd(Id128{2});
  EXPECT_EQ(Backup().error().code, ErrorCode::kInvalidArgument);
}

}  // namespace
}  // namespace holdfast::engine
