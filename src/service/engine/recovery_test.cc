// Loading a state while other threads read its files.
#include "service/engine/recovery.h"

#include <string>

#include <gtest/gtest.h>

#include "common/storage/testing/simulated_file_system.h"
#include "service/codec/batch_codec.h"
#include "service/core/limits.h"
#include "service/engine/snapshots.h"
#include "service/journal/layout.h"

namespace holdfast::engine {
namespace {

class LoadStateTest : public testing::TestWithParam<std::launch> {
 protected:
  // The snapshot has more than one piece.
  LoadStateTest() {
    for (int i = 0; i < 600; ++i) {
      core::Acquire acquire;
      acquire.resource = acquire.request_id = std::to_string(i);
      acquire.value = std::string(1000, 'v');
      acquire.metadata = {{"k", std::string(1000, 'm')}};
      batch_.commands.push_back({"p", "default", std::move(acquire)});
    }
    core::Applied applied;
    machine_.Apply(batch_, applied);
    machine_.Save([this](std::string_view piece) { payload_ += piece; });
    EXPECT_TRUE(files_.CreateDirectory("data").ok());
  }

  void Write(const std::string& payload) {
    const auto writer = store_.Begin({.index = 7}).value();
    EXPECT_TRUE(writer->Write(payload).ok() && writer->Finish().ok());
  }
  Result<LoadedState> Load() { return LoadState(store_, 7, {.launch = GetParam()}); }

  // Appends the batch as seven fragments, which recovery reads in several pieces. Returns the
  // journal.
  std::unique_ptr<journal::FileJournal> AppendBatch() {
    ByteWriter encoded;
    codec::EncodeBatch(batch_, 1, encoded);
    std::unique_ptr<journal::FileJournal> log =
        journal::FileJournal::Open(files_, "data", {}, {}).value();
    const std::size_t size = encoded.size() / 7 + 1;
    for (std::uint32_t i = 0; i < 7; ++i) {
      Append(*log, i, 7, encoded.bytes().substr(i * size, size));
    }
    return log;
  }
  static void Append(journal::Journal& log, std::uint32_t fragment, std::uint32_t fragments,
                     std::string payload) {
    EXPECT_TRUE(log.Append({{.index = log.Last().index + 1,
                             .previous_hash = log.Last().hash,
                             .fragment = fragment,
                             .fragments = fragments,
                             .payload = std::move(payload)}})
                    .ok());
  }

  core::Batch batch_{.index = 7, .commands = {}};
  storage::SimulatedFileSystem files_;
  journal::SnapshotStore store_{files_, "data"};
  core::Machine machine_;
  std::string payload_;
};

TEST_P(LoadStateTest, GivesTheStateThatWasSaved) {
  Write(payload_);
  const LoadedState state = Load().value();
  EXPECT_EQ(state.machine->Digest(), machine_.Digest());
  EXPECT_EQ(state.header.payload_bytes, payload_.size());
  EXPECT_GT(payload_.size(), std::size_t{1} << 20U);
}

TEST_P(LoadStateTest, RefusesAFileWithDamageAnywhereEvenAfterThePayload) {
  for (const std::size_t from_end : {1U, 100U, 1'100'000U}) {
    Write(payload_);
    const auto file = files_.Open(journal::PathIn("data", journal::SnapshotName(7)), false).value();
    const std::uint64_t offset = file->Size().value() - from_end;
    const std::string flipped(1, static_cast<char>(file->ReadAt(offset, 1).value()[0] ^ 1));
    ASSERT_TRUE(file->WriteAt(offset, flipped).ok());
    const Result<LoadedState> state = Load();
    ASSERT_FALSE(state.ok()) << from_end;
    EXPECT_NE(state.error().message.find("at offset"), std::string::npos) << state.error().message;
  }
}

TEST_P(LoadStateTest, RefusesAnIntactFileWhosePayloadIsTooShortOrTooLong) {
  for (const std::string& payload : {payload_.substr(0, payload_.size() - 1), payload_ + '\0'}) {
    Write(payload);
    EXPECT_EQ(Load().error().code, ErrorCode::kCorrupt);
  }
}

TEST_P(LoadStateTest, ARecoveryChangesNoFileIfTheSnapshotIsFromANewerRelease) {
  payload_[0] = 99;
  Write(payload_);
  const std::string left_over = journal::PathIn("data", "blank-1.tmp");
  ASSERT_TRUE(files_.Create(left_over).ok());
  EXPECT_EQ(Recover(files_, "data", {}, {.launch = GetParam()}).error().code,
            ErrorCode::kUnsupported);
  EXPECT_TRUE(files_.Open(left_over, true).ok());
}

TEST_P(LoadStateTest, ARecoveryJoinsFragmentsAndIgnoresAnIncompleteLastBatch) {
  Append(*AppendBatch(), 0, 2, "the first half");
  const Recovered recovered = Recover(files_, "data", {}, {.launch = GetParam()}).value();
  EXPECT_EQ(recovered.machine->Digest(), machine_.Digest());
  EXPECT_EQ(recovered.journal->Last().index, 8U);
}

TEST_P(LoadStateTest, ARecoveryNamesTheEntryThatDoesNotDecode) {
  Append(*AppendBatch(), 0, 1, "\x01");
  const Error error = Recover(files_, "data", {}, {.launch = GetParam()}).error();
  EXPECT_EQ(error.code, ErrorCode::kCorrupt);
  EXPECT_NE(error.message.find("entry 8"), std::string::npos) << error.message;
}

INSTANTIATE_TEST_SUITE_P(Launch, LoadStateTest,
                         testing::Values(std::launch::deferred, std::launch::async),
                         [](const auto& tested) {
                           return tested.param == std::launch::async ? "Threads" : "Inline";
                         });

TEST(WriteSnapshot, LeavesNothingOnAFullDisk) {
  storage::SimulatedFileSystem files;
  ASSERT_TRUE(files.CreateDirectory("data").ok());
  files.SetBytesLeft(5000);
  journal::SnapshotStore store(files, "data");
  const auto write = [](core::Saver& saver) {
    for (std::uint8_t name = 0; name < 10; ++name) {
      saver.AddExtent({name}, [] { return std::string(1000, 'x'); });
    }
  };
  EXPECT_EQ(WriteSnapshot(store, {.index = 1}, {core::kCompactStorageLevel, write}).error().code,
            ErrorCode::kDiskFull);
  EXPECT_EQ(files.List("data").value(), std::vector<std::string>());
}

TEST(SnapshotInterval, GrowsWithTheStateUpToTheSetting) {
  constexpr std::uint64_t kMiB = std::uint64_t{1} << 20U;
  const auto incremental = [](std::uint64_t limit, std::uint64_t payload, std::uint64_t extents) {
    return IncrementalSnapshotInterval(
               limit * kMiB, {.payload_bytes = payload * kMiB, .extent_bytes = extents * kMiB}) /
           kMiB;
  };
  EXPECT_EQ(incremental(256, 0, 0), 8U);
  EXPECT_EQ(incremental(256, 148, 128), 12U);
  EXPECT_EQ(incremental(256, 4000, 0), 256U);
  EXPECT_EQ(incremental(1, 148, 128), 1U);
  EXPECT_EQ(incremental(8192, 0, 0), 256U);
}

}  // namespace
}  // namespace holdfast::engine
