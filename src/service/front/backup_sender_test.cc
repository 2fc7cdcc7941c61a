// Tests what a BackupSender does when its writer or its client is slow, fails or leaves.
#include "service/front/backup_sender.h"

#include <utility>

#include <gtest/gtest.h>

#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/storage/testing/simulated_file_system.h"

namespace holdfast::front {
namespace {

class BackupSenderTest : public testing::Test {
 protected:
  void Start() {
    ASSERT_TRUE(files_.CreateDirectory("data").ok());
    sender_.emplace(files_, options_,
                    [this](storage::File& file,
                           const journal::BackupPacer& pace) -> Result<journal::BackupSummary> {
                      HF_RETURN_IF_ERROR(file.WriteAt(0, content_));
                      HF_RETURN_IF_ERROR(finish_(pace));
                      return journal::BackupSummary{};
                    });
  }

  Result<std::unique_ptr<BackupDownload>> Begin() {
    return sender_->Begin([this] {
      const std::lock_guard lock(mutex_);
      woken_ = true;
      changed_.notify_one();
    });
  }

  void AwaitWake() {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return std::exchange(woken_, false); });
  }

  Result<std::string> ReadAll(BackupDownload& download) {
    for (std::string bytes;; AwaitWake()) {
      HF_RETURN_IF_ERROR(download.status());
      const BackupPiece piece = download.Take().value_or(BackupPiece{});
      bytes += piece.data;
      if (piece.is_last()) {
        return bytes;
      }
    }
  }

  const std::string content_ = std::string(200'000, 'a') + std::string(200'000, 'b');
  std::function<Status(const journal::BackupPacer&)> finish_ = [](const auto&) { return Status(); };
  BackupSender::Options options_{.directory = "data", .free_bytes_min = 0};
  storage::SimulatedFileSystem files_;
  std::mutex mutex_;
  std::condition_variable changed_;
  bool woken_ = false;
  std::optional<BackupSender> sender_;
};

TEST_F(BackupSenderTest, SendsOneBackupAtATimeAndLeavesNoFile) {
  Start();
  const auto first = Begin();
  EXPECT_EQ(Begin().error().code, ErrorCode::kUnavailable);
  EXPECT_EQ(ReadAll(**first).value(), content_);
  EXPECT_EQ(ReadAll(**Begin()).value(), content_);
  sender_.reset();
  EXPECT_TRUE(files_.List("data")->empty());
}

TEST_F(BackupSenderTest, AClientThatLeavesMakesRoomAtOnce) {
  Start();
  EXPECT_TRUE(Begin().ok());
  EXPECT_EQ(ReadAll(**Begin()).value(), content_);
}

TEST_F(BackupSenderTest, AClientThatDoesNotReadLosesItsTurn) {
  options_.stall_timeout = Millis(1);
  Start();
  const auto stalled = Begin();
  while ((*stalled)->status().ok()) {
    AwaitWake();
  }
  EXPECT_TRUE((*stalled)->status().error().message.ends_with("stopped reading"));
  EXPECT_TRUE(Begin().ok());
}

TEST_F(BackupSenderTest, StartsAgainIfASnapshotVanishes) {
  finish_ = [calls = 0](const auto&) mutable {
    return ++calls < 3 ? NotFoundError("it is gone") : Status();
  };
  Start();
  EXPECT_EQ(ReadAll(**Begin()).value(), content_);
}

TEST_F(BackupSenderTest, KeepsTheExtentsOfARemovedSnapshotWhileItNeedsThem) {
  const std::string extent = "data/" + journal::ExtentStore::FileName(Id128{1}, 1);
  const auto survives_a_snapshot = [&] {
    EXPECT_TRUE(journal::SnapshotStore(files_, "data").Retain(2).ok());
    return files_.Exists(extent);
  };
  finish_ = [&](const auto&) { return survives_a_snapshot() ? Status() : NotFoundError("gone"); };
  Start();
  ASSERT_TRUE(files_.Create(extent).ok());
  EXPECT_TRUE(ReadAll(**Begin()).ok());
  sender_.reset();
  EXPECT_FALSE(survives_a_snapshot());
}

TEST_F(BackupSenderTest, LastingDamageSendsTheClientToAnotherNode) {
  finish_ = [](const auto&) { return CorruptError("it is damaged"); };
  Start();
  EXPECT_EQ(ReadAll(**Begin()).error().code, ErrorCode::kUnavailable);
}

TEST_F(BackupSenderTest, DoesNotFillTheDisk) {
  options_.free_bytes_min = 1'000'000;
  files_.SetBytesLeft(1'200'000);
  finish_ = [](const journal::BackupPacer& pace) -> Status {
    while (true) {
      HF_RETURN_IF_ERROR(pace());
    }
  };
  Start();
  EXPECT_NE(ReadAll(**Begin()).error().message.find("needs room"), std::string::npos);
}

TEST_F(BackupSenderTest, ALongBackupSendsHeartbeatsAndEndsWithTheSender) {
  finish_ = [](const journal::BackupPacer& pace) -> Status {
    while (true) {
      HF_RETURN_IF_ERROR(pace());
    }
  };
  Start();
  const auto download = Begin();
  AwaitWake();
  EXPECT_EQ((*download)->Take().value().data, "");
  sender_.reset();
  EXPECT_FALSE((*download)->status().ok());
}

}  // namespace
}  // namespace holdfast::front
