// Which snapshot a node starts from, and how it copies and checks snapshots.
#include "service/replication/node_directory.h"

#include <gtest/gtest.h>

#include "common/base/errors.h"
#include "common/storage/testing/simulated_file_system.h"
#include "service/core/limits.h"
#include "service/journal/layout.h"

namespace holdfast::engine {
namespace {

class NodeDirectoryTest : public testing::Test {
 protected:
  NodeDirectoryTest() { EXPECT_TRUE(directory_->Save({.index = 1}, machine_.Capture()).ok()); }

  storage::SimulatedFileSystem files_;
  std::unique_ptr<NodeDirectory> directory_ = NodeDirectory::Open(files_, "data").value();
  core::Machine machine_;
};

TEST_F(NodeDirectoryTest, ADamagedSnapshotIsSkipped) {
  ASSERT_TRUE(directory_->Save({.index = 2}, machine_.Capture()).ok());
  const auto file = files_.Open(journal::PathIn("data", journal::SnapshotName(2)), false).value();
  ASSERT_TRUE(file->WriteAt(file->Size().value() - 8, "damaged!").ok());
  EXPECT_EQ(directory_->Load().value().header.index, 1U);
  EXPECT_EQ(directory_->Scrub({}), 2U);
}

TEST_F(NodeDirectoryTest, AnIntactSnapshotThatCannotBeDecodedIsAnError) {
  ASSERT_TRUE(directory_
                  ->Save({.index = 2}, {1,
                                        [](core::Saver& saver) {
                                          saver(1U);
                                          saver.Flush();
                                        }})
                  .ok());
  EXPECT_EQ(directory_->Load().error().message, "cannot decode the snapshot");
}

// The peer's snapshot with the index N has the extents 1 to N.
class NodeCopyTest : public NodeDirectoryTest {
 protected:
  Status Copy(std::uint8_t index, const Id128& announced_hash = {}) {
    const auto write = [&](core::Saver& saver) {
      for (std::uint8_t name = 1; name <= index; ++name) {
        saver(1U);
        saver.AddExtent(Id128{name}, [&] { return std::string(extent_bytes_, 'x'); });
      }
    };
    EXPECT_TRUE(peer_->Save({.index = index}, {core::kCompactStorageLevel, write}).ok());
    extents_sent_ = 0;
    const auto call = [&](const SnapshotRequest& request, const ChunkSink& sink) {
      return SendSnapshot({files_, "peer"}, request, [&](const SnapshotChunk& chunk) {
        extents_sent_ += chunk.extent.has_value() && !chunk.data.empty() ? 1 : 0;
        return extents_sent_ > extents_max_ ? UnavailableError("interrupted") : sink(chunk);
      });
    };
    const auto copied = directory_->Copy({"peer", index, announced_hash, true}, call, [] {});
    if (copied.ok()) {
      EXPECT_EQ(journal::SnapshotStore(files_, "data").Load(index).value().payload,
                journal::SnapshotStore(files_, "peer").Load(index).value().payload);
    }
    return copied.ok() ? Status() : copied.error();
  }
  std::optional<std::uint64_t> ScrubFor(int seconds) {
    std::optional<std::uint64_t> damaged;
    for (; seconds > 0 && !damaged.has_value(); --seconds) {
      damaged = directory_->Scrub(now_ += Seconds(1));
    }
    return damaged;
  }
  static std::string ExtentPath(const char* directory, std::uint8_t name) {
    return journal::PathIn(directory, journal::ExtentStore::FileName(Id128{name}, 1));
  }

  std::unique_ptr<NodeDirectory> peer_ = NodeDirectory::Open(files_, "peer").value();
  std::size_t extent_bytes_ = 100;
  int extents_sent_ = 0;
  int extents_max_ = 100;
  BootTime now_{};
};

TEST_F(NodeCopyTest, OnlyNewExtentsAreSentEvenAfterAnInterruption) {
  extents_max_ = 3;
  EXPECT_FALSE(Copy(5).ok());
  EXPECT_EQ(directory_->Load().value().header.index, 1U);
  EXPECT_TRUE(Copy(5).ok());
  EXPECT_TRUE(Copy(6).ok());
  EXPECT_EQ(extents_sent_, 1);
}

TEST_F(NodeCopyTest, NeitherAnotherSnapshotNorThePeersDamageIsCopied) {
  EXPECT_FALSE(Copy(3, Id128{9}).ok());
  files_.FlipBit(ExtentPath("peer", 2), 5, 0);
  EXPECT_FALSE(Copy(3).ok());
  EXPECT_EQ(journal::SnapshotStore(files_, "data").List().value().size(), 1U);
}

TEST_F(NodeCopyTest, ADamagedOrMissingFileIsFoundOnceAndRepairedByTheNextCopy) {
  ASSERT_TRUE(Copy(3).ok());
  for (const std::string& path :
       {ExtentPath("data", 3), journal::PathIn("data", journal::SnapshotName(3))}) {
    for (const bool is_removed : {false, true}) {
      EXPECT_EQ(ScrubFor(30), std::nullopt);
      files_.FlipBit(path, 70, 0);
      ASSERT_TRUE(!is_removed || files_.Remove(path).ok());
      EXPECT_EQ(ScrubFor(10), 3U) << path;
      EXPECT_EQ(ScrubFor(30), std::nullopt);
      ASSERT_TRUE(Copy(3).ok());
    }
  }
}

TEST_F(NodeCopyTest, TheCheckReadsAMegabyteASecondAndOutlivesItsSnapshot) {
  extent_bytes_ = std::size_t{1} << 20U;
  ASSERT_TRUE(Copy(3).ok());
  EXPECT_EQ(ScrubFor(1), std::nullopt);
  ASSERT_TRUE(Copy(4).ok() && Copy(5).ok());
  files_.FlipBit(ExtentPath("data", 3), 5, 0);
  EXPECT_EQ(ScrubFor(1), std::nullopt);
  EXPECT_EQ(ScrubFor(1), 5U);
}

}  // namespace
}  // namespace holdfast::engine
