#include "service/replication/snapshot_transfer.h"

#include <gtest/gtest.h>

#include "common/storage/testing/simulated_file_system.h"

namespace holdfast::engine {
namespace {

constexpr std::size_t kChunk = 10;

class SnapshotTransferTest : public testing::Test {
 protected:
  static journal::SnapshotStore StoreOn(storage::SimulatedFileSystem& files) {
    return {files, "data"};
  }
  static void Write(storage::SimulatedFileSystem& files, std::uint64_t index,
                    const std::string& payload) {
    ASSERT_TRUE(files.CreateDirectory("data").ok());
    journal::SnapshotStore store = StoreOn(files);
    journal::SnapshotHeader header;
    header.index = index;
    header.epoch = 3;
    header.entry_hash[0] = 7;
    header.time = Timestamp(Seconds(9));
    auto writer = store.Begin(header);
    ASSERT_TRUE(writer.ok());
    ASSERT_TRUE((*writer)->Write(payload).ok());
    ASSERT_TRUE((*writer)->Finish().ok());
  }
  Result<SnapshotSender> Open(storage::SimulatedFileSystem& files, std::uint64_t index_min) {
    return SnapshotSender::Open(StoreOn(files), receiver_.Wanted(index_min), kChunk);
  }
  void Take(SnapshotSender& sender, int chunks) {
    for (int i = 0; i < chunks; ++i) {
      const auto chunk = sender.Next();
      ASSERT_TRUE(chunk.has_value());
      ASSERT_TRUE(receiver_.Take(*chunk).ok());
    }
  }

  storage::SimulatedFileSystem a_;
  storage::SimulatedFileSystem b_;
  SnapshotReceiver receiver_;
  const std::string payload_ = "a snapshot of thirty-five bytes ...";
};

TEST_F(SnapshotTransferTest, GoesOnFromAnotherNodeWhereItBrokeOffThoughThatHasANewerOneToo) {
  Write(a_, 50, payload_);
  Write(b_, 50, payload_);
  Write(b_, 60, "newer");
  Result<SnapshotSender> first = Open(a_, 40);
  ASSERT_TRUE(first.ok());
  Take(*first, 2);
  EXPECT_FALSE(receiver_.Complete(40));
  Result<SnapshotSender> second = Open(b_, 40);
  ASSERT_TRUE(second.ok());
  const auto chunk = second->Next();
  ASSERT_TRUE(chunk.has_value());
  EXPECT_EQ(chunk->offset, 2 * kChunk);
  ASSERT_TRUE(receiver_.Take(*chunk).ok());
  Take(*second, 1);
  EXPECT_FALSE(second->Next().has_value());
  ASSERT_TRUE(receiver_.Complete(40));
  const journal::Snapshot got = receiver_.Finish();
  EXPECT_EQ(got.payload, payload_);
  EXPECT_EQ(got.header.index, 50U);
  EXPECT_EQ(got.header.epoch, 3U);
  EXPECT_EQ(got.header.entry_hash[0], 7);
  EXPECT_EQ(got.header.time, Timestamp(Seconds(9)));
}

TEST_F(SnapshotTransferTest, BeginsAnewWithTheNewestWhereTheOldOneIsGone) {
  Write(a_, 50, payload_);
  Write(b_, 60, "newer");
  Result<SnapshotSender> first = Open(a_, 40);
  Take(*first, 2);
  Result<SnapshotSender> second = Open(b_, 40);
  ASSERT_TRUE(second.ok());
  Take(*second, 1);
  ASSERT_TRUE(receiver_.Complete(40));
  EXPECT_EQ(receiver_.Finish().payload, "newer");
}

TEST_F(SnapshotTransferTest, WhatHasBecomeTooOldIsNotGoneOnWith) {
  Write(a_, 50, payload_);
  Result<SnapshotSender> first = Open(a_, 40);
  Take(*first, 2);
  EXPECT_EQ(receiver_.Wanted(55).offset, 0U);
  const Result<SnapshotSender> none = Open(a_, 55);
  ASSERT_FALSE(none.ok());
  EXPECT_EQ(none.error().code, ErrorCode::kNotFound);
}

TEST_F(SnapshotTransferTest, ADamagedOrMissingChunkIsRefused) {
  Write(a_, 50, payload_);
  Result<SnapshotSender> sender = Open(a_, 40);
  auto chunk = sender->Next();
  chunk->data[0] ^= 1;
  EXPECT_EQ(receiver_.Take(*chunk).error().code, ErrorCode::kCorrupt);
  chunk = sender->Next();
  EXPECT_EQ(receiver_.Take(*chunk).error().code, ErrorCode::kCorrupt) << "the first one is missing";
  EXPECT_EQ(receiver_.Wanted(40).offset, 0U);
}

}  // namespace
}  // namespace holdfast::engine
