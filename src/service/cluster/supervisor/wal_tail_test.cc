// tests/e2e/cluster/own_etcd_wal_test.py does the same with the files of a real etcd.
#include "service/cluster/supervisor/wal_tail.h"

#include <fstream>
#include <map>

#include <absl/strings/escaping.h>
#include <fmt/core.h>
#include <gtest/gtest.h>

#include "common/base/bytes.h"
#include "common/base/crc32c.h"
#include "common/base/text_file.h"
#include "common/process/local_server.h"

namespace holdfast::cluster {
namespace {

using WalFiles = std::map<std::string, std::string>;

// Writes records as etcd does.
class TestWal {
 public:
  TestWal() { NextFile().Snapshot(0, 0); }

  TestWal& NextFile() {
    files_[fmt::format("{:016x}-{:016x}.wal", files_.size(), 0)];
    return Record(4, "").Record(1, Numbers({7, 9}));
  }
  TestWal& Entries(std::uint64_t term, std::uint64_t first, std::uint64_t last,
                   std::size_t size = 1) {
    for (std::uint64_t index = first; index <= last; ++index) {
      Record(2, Numbers({0, term, index}) + Bytes(4, std::string(size, 'x')));
    }
    return *this;
  }
  TestWal& State(std::uint64_t term, std::uint64_t commit, std::uint64_t vote = 7) {
    return Record(3, Numbers({term, vote, commit}));
  }
  TestWal& Snapshot(std::uint64_t term, std::uint64_t index) {
    return Record(5, Numbers({index, term}));
  }

  WalFiles& files() { return files_; }
  std::string& newest() { return files_.rbegin()->second; }

 private:
  static std::string Numbers(std::initializer_list<std::uint64_t> numbers) {
    ByteWriter out;
    for (std::uint64_t field = 0; const std::uint64_t number : numbers) {
      out.PutVarint(++field << 3U);
      out.PutVarint(number);
    }
    return out.Take();
  }
  static std::string Bytes(std::uint64_t field, std::string_view bytes) {
    ByteWriter out;
    out.PutVarint((field << 3U) | 2U);
    out.PutString(bytes);
    return out.Take();
  }
  TestWal& Record(std::uint64_t type, const std::string& data) {
    checksum_ = Crc32c(data, checksum_);
    const std::string record = Numbers({type, checksum_}) + (data.empty() ? "" : Bytes(3, data));
    const std::uint64_t padding = (8 - (record.size() % 8)) % 8;
    const std::uint64_t length = record.size() | (padding == 0 ? 0 : (0x80U | padding) << 56U);
    ByteWriter out;
    out.PutRaw(&length, sizeof(length));
    newest() += out.Take() + record + std::string(padding, '\0');
    return *this;
  }

  WalFiles files_;
  std::uint32_t checksum_ = 0;
};

class WalTail : public testing::Test {
 protected:
  // Returns the files after the call. An error must leave them as they were.
  Result<WalFiles> Commit(const WalFiles& before, bool accept_damage = false) {
    const std::filesystem::path folder = scratch_.value().path() + "/wal";
    std::filesystem::remove_all(folder);
    std::filesystem::create_directory(folder);
    for (const auto& [name, bytes] : before) {
      std::ofstream(folder / name) << bytes;
    }
    const Status status = CommitWalTail(folder, accept_damage);
    WalFiles after;
    for (const auto& file : std::filesystem::directory_iterator(folder)) {
      after[file.path().filename()] = ReadTextFile(file.path()).value();
    }
    if (status.ok()) {
      return after;
    }
    EXPECT_EQ(status.error().code, ErrorCode::kCorrupt);
    EXPECT_TRUE(status.error().message.contains("--accept-damage")) << status.error().message;
    EXPECT_EQ(after, before);
    return status.error();
  }

  void ExpectCommits(TestWal wal, std::uint64_t term, std::uint64_t commit,
                     std::uint64_t vote = 7) {
    const WalFiles once = Commit(wal.files()).value();
    EXPECT_EQ(once, wal.State(term, commit, vote).files());
    EXPECT_EQ(Commit(once).value(), once);
  }

  void ExpectDamage(TestWal damaged, TestWal salvaged) {
    EXPECT_FALSE(Commit(damaged.files()).ok());
    EXPECT_EQ(Commit(damaged.files(), true).value(), salvaged.files());
  }

  // Its last entry is not recorded as committed.
  static TestWal WithTail() { return TestWal().Entries(2, 1, 4).State(2, 4).Entries(2, 5, 5); }

 private:
  Result<bench::ScratchDirectory> scratch_ = bench::ScratchDirectory::Create(testing::TempDir());
};

TEST_F(WalTail, AppendsAStateInTheEncodingOfEtcd) {
  const std::string start = TestWal().newest();
  EXPECT_TRUE(absl::BytesToHexString(start).starts_with("04000000000000840804100000000000"));
  ExpectCommits(WithTail(), 2, 5);
}

TEST_F(WalTail, IgnoresPreallocatedSpaceAndOtherFiles) {
  TestWal wal = WithTail();
  wal.newest() += std::string(4096, '\0');
  WalFiles expected = WithTail().State(2, 5).files();
  for (const std::string& name :
       {std::string("0.tmp"), std::string("copy.wal"), expected.begin()->first + ".broken"}) {
    expected[name] = wal.files()[name] = std::string(64, '\0');
  }
  EXPECT_EQ(Commit(wal.files()).value(), expected);
}

TEST_F(WalTail, ReadsOlderFilesIfTheNewestHasNoEntryOrNoState) {
  ExpectCommits(WithTail().NextFile(), 2, 5);
  ExpectCommits(WithTail().NextFile().State(2, 4), 2, 5);
  ExpectCommits(WithTail().NextFile().Entries(2, 6, 7), 2, 7);
}

TEST_F(WalTail, NeedsNoPurgedFile) {
  TestWal wal = WithTail().NextFile().Entries(2, 6, 7).Snapshot(2, 5);
  WalFiles before = wal.files();
  WalFiles expected = wal.State(2, 7, 0).files();
  before.erase(before.begin());
  expected.erase(expected.begin());
  EXPECT_EQ(Commit(before).value(), expected);
}

TEST_F(WalTail, KeepsEntriesOfATermThatNoStateHasYet) {
  ExpectCommits(WithTail().Entries(3, 6, 6), 3, 6, 0);
}

TEST_F(WalTail, DoesNotCommitOverwrittenEntries) {
  ExpectCommits(WithTail().Entries(2, 6, 9).State(3, 4).Entries(3, 6, 6), 3, 6);
  ExpectCommits(WithTail().Entries(2, 6, 9).NextFile().State(3, 4).Entries(3, 5, 5), 3, 5);
}

TEST_F(WalTail, KeepsTheEntriesAfterItsOwnSnapshot) {
  ExpectCommits(WithTail().Snapshot(2, 3), 2, 5);
  ExpectCommits(WithTail().Entries(2, 6, 9).Snapshot(2, 6), 2, 9);
  ExpectCommits(WithTail().Entries(2, 6, 9).Snapshot(2, 6).State(2, 6), 2, 9);
}

TEST_F(WalTail, DoesNotCommitEntriesThatTheSnapshotOfALeaderReplaces) {
  const TestWal received = WithTail().Entries(2, 6, 9).State(3, 4).Snapshot(3, 7);
  const WalFiles installed = TestWal(received).State(3, 7).files();
  EXPECT_EQ(Commit(installed).value(), installed);
  ExpectCommits(received, 3, 6);
  ExpectCommits(TestWal(received).Entries(3, 8, 8), 3, 8);
  ExpectCommits(WithTail().State(3, 4).Snapshot(3, 20), 3, 5);
  ExpectCommits(WithTail().Entries(3, 21, 22).State(3, 21).Snapshot(3, 20), 3, 22);
}

TEST_F(WalTail, RemovesATornLastRecord) {
  const WalFiles expected = WithTail().State(2, 5).files();
  const std::size_t start = WithTail().newest().size();
  const std::string whole = WithTail().Entries(2, 6, 6, 1600).newest();
  const auto commit = [&](const std::string& bytes) {
    return Commit({{expected.begin()->first, bytes}}).value();
  };
  for (std::size_t size = start; size < whole.size(); size += size < start + 40 ? 1 : 97) {
    EXPECT_EQ(commit(whole.substr(0, size)), expected) << size;
  }
  for (std::size_t sector = 512; sector < whole.size(); sector += 512) {
    EXPECT_EQ(commit(whole.substr(0, sector) + std::string(4096, '\0')), expected) << sector;
    EXPECT_EQ(commit(std::string(whole).replace(sector, 512, 512, '\0')), expected) << sector;
  }
}

TEST_F(WalTail, RemovesARecordThatIsTornInItsHeader) {
  for (std::size_t size = 200; size < 300; ++size) {
    TestWal wal = WithTail().Entries(2, 6, 6, size);
    TestWal torn = TestWal(wal).Entries(2, 7, 7, 600);
    if (wal.newest().size() <= 512) {
      torn.newest() = torn.newest().substr(0, 512) + std::string(1024, '\0');
      EXPECT_EQ(Commit(torn.files()).value(), wal.State(2, 6).files()) << size;
    }
  }
}

TEST_F(WalTail, RefusesALostSectorBeforeTheLastRecord) {
  TestWal wal = WithTail().Entries(2, 6, 7, 1600);
  wal.newest().replace(512, 512, 512, '\0');
  ExpectDamage(wal, WithTail().State(2, 5));

  wal = WithTail();
  wal.newest() += std::string(512, '\0') + "after a hole";
  ExpectDamage(wal, WithTail().State(2, 5));
}

TEST_F(WalTail, RefusesAFileThatIsShortEmptyOrMissing) {
  TestWal wal = WithTail().Entries(2, 6, 6).NextFile().Entries(2, 7, 7);
  wal.files().begin()->second.pop_back();
  ExpectDamage(wal, WithTail().State(2, 5));
  wal.files().begin()->second = WithTail().newest();
  ExpectDamage(wal, WithTail().State(2, 5));

  wal = WithTail().NextFile().Entries(2, 6, 6).NextFile();
  wal.files().erase(std::next(wal.files().begin()));
  ExpectDamage(wal, WithTail().State(2, 5));

  for (const std::string& bytes :
       {std::string(), std::string(512, '\0'), std::string(64, '\xff')}) {
    wal = WithTail().NextFile();
    wal.newest() = bytes;
    ExpectDamage(wal, WithTail().State(2, 5));
    wal.files().erase(wal.files().begin());
    ExpectDamage(wal, wal);
  }
  EXPECT_FALSE(Commit({}).ok());
}

TEST_F(WalTail, NoFlippedBitLosesAnEntrySilently) {
  TestWal wal = TestWal().Entries(2, 1, 2).State(2, 1).Entries(2, 3, 3).State(2, 2);
  const std::size_t size = wal.newest().size();
  const std::string commit = TestWal(wal).State(2, 3).newest().substr(size);
  for (std::size_t bit = 0; bit < size * 8; ++bit) {
    TestWal flipped = wal;
    flipped.newest()[bit / 8] ^= static_cast<char>(1U << (bit % 8));
    const std::string expected = flipped.newest() + commit;
    flipped.newest() += std::string(1024, '\0');
    if (const Result<WalFiles> after = Commit(flipped.files()); after.ok()) {
      EXPECT_EQ(after->begin()->second, expected) << bit;
    }
  }
}

}  // namespace
}  // namespace holdfast::cluster
