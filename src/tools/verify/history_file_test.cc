// Lines of a history file, there and back, and what is wrong in them.
#include "tools/verify/history_file.h"

#include <chrono>
#include <cstdio>
#include <fstream>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace holdfast::verify {
namespace {

using testing::HasSubstr;

check::ClientOp FullOp() {
  check::ClientOp op;
  op.kind = check::ClientOpKind::kWrite;
  op.answer = check::ClientAnswer::kNo;
  op.client = "c1";
  op.name_space = "default";
  op.resource = "a/b";
  op.request_id = "r";
  op.lease = "l";
  op.session = "s";
  op.token = (1ULL << 53U) - 1;
  op.invoked = BootTime{Seconds(5)};
  op.sent = BootTime{Seconds(6)};
  op.answered = BootTime{Seconds(7)};
  op.remaining = Millis(1);
  op.ttl = Millis(2);
  op.wait = Millis(3);
  op.provisional = true;
  op.revocations = 4;
  op.refusal = core::RefusalCode::kQueueFull;
  op.cause = core::Cause::kHoldLimit;
  op.cancel = core::CancelResult::kMemoryFull;
  op.checked = true;
  op.position = 5;
  op.share = {.limit = 4, .permits = 2};
  op.hold = {.share = {.limit = 3}, .generation = 6, .slot = 0};
  op.slot_token = 7;
  op.guard_slot = 0;
  return op;
}

TEST(HistoryFile, EveryFieldComesBack) {
  const std::string line = ToLine(FullOp());
  const auto back = ParseLine(line);
  ASSERT_TRUE(back.ok()) << back.error().message;
  EXPECT_EQ(ToLine(*back), line);
  EXPECT_EQ(back->token, FullOp().token);
  EXPECT_EQ(back->cancel, FullOp().cancel);
  EXPECT_EQ(back->answered, FullOp().answered);
  EXPECT_EQ(back->share, FullOp().share);
  EXPECT_EQ(back->hold, FullOp().hold);
  EXPECT_EQ(back->slot_token, FullOp().slot_token);
  EXPECT_EQ(back->guard_slot, FullOp().guard_slot);
}

TEST(HistoryFile, EveryKindAndStateComesBack) {
  for (std::size_t kind = 0; kind < check::kClientOpKinds; ++kind) {
    check::ClientOp op;
    op.kind = static_cast<check::ClientOpKind>(kind);
    op.state = check::ClientState::kJeopardy;
    const auto back = ParseLine(ToLine(op));
    ASSERT_TRUE(back.ok()) << back.error().message;
    EXPECT_EQ(back->kind, op.kind);
    EXPECT_EQ(ToLine(*back), ToLine(op));
  }
}

std::string FieldOfError(const std::string& line) {
  const auto parsed = ParseLine(line);
  return parsed.ok() ? "none" : parsed.error().field;
}

TEST(HistoryFile, WhatIsWrongIsNamed) {
  const std::string good = R"("kind":"write","invoked_ns":5)";
  EXPECT_EQ(FieldOfError("{" + good + "}"), "none");
  EXPECT_EQ(FieldOfError("[]"), "line");
  EXPECT_EQ(FieldOfError("{" + good), "line");
  EXPECT_EQ(FieldOfError(R"({"invoked_ns":5})"), "kind");
  EXPECT_EQ(FieldOfError(R"({"kind":"dance","invoked_ns":5})"), "kind");
  EXPECT_EQ(FieldOfError(R"({"kind":7,"invoked_ns":5})"), "kind");
  EXPECT_EQ(FieldOfError(R"({"kind":"write"})"), "invoked_ns");
  EXPECT_EQ(FieldOfError(R"({"kind":"write","invoked_ns":-5})"), "invoked_ns");
  EXPECT_EQ(FieldOfError(R"({"kind":"write","invoked_ns":1e300})"), "invoked_ns");
  EXPECT_EQ(FieldOfError(R"({"kind":"write","invoked_ns":9223372036854775807})"), "invoked_ns");
  EXPECT_EQ(FieldOfError("{" + good + R"(,"answer":"yes"})"), "answered_ns");
  EXPECT_EQ(FieldOfError("{" + good + R"(,"answered_ns":6})"), "answered_ns");
  EXPECT_EQ(FieldOfError("{" + good + R"(,"answer":"yes","answered_ns":4})"), "answered_ns");
  EXPECT_EQ(FieldOfError("{" + good + R"(,"sent_ns":4})"), "answered_ns");
  EXPECT_EQ(FieldOfError("{" + good + R"(,"token":12})"), "token");
  EXPECT_EQ(FieldOfError("{" + good + R"(,"token":"-1"})"), "token");
  EXPECT_EQ(FieldOfError("{" + good + R"(,"client":")" + std::string(513, 'x') + "\"}"), "client");
  EXPECT_EQ(FieldOfError("{" + good + R"(,"checked":"yes"})"), "checked");
  EXPECT_EQ(FieldOfError("{" + good + R"(,"cancel":""})"), "cancel");
  EXPECT_EQ(FieldOfError("{" + good + R"(,"more":1})"), "line");
  EXPECT_EQ(FieldOfError("{" + good + R"(,"limit":2})"), "permits");
  EXPECT_EQ(FieldOfError("{" + good + R"(,"permits":1000001})"), "permits");
  EXPECT_EQ(FieldOfError("{" + good + R"(,"slot":0})"), "granted_permits");
  EXPECT_EQ(FieldOfError("{" + good + R"(,"slot_token":"x"})"), "slot_token");
}

class File : public testing::Test {
 protected:
  ~File() override { std::remove(path_.c_str()); }
  void Write(const std::string& text) { std::ofstream(path_) << text; }

  const std::string path_ = testing::TempDir() + "history-" +
                            testing::UnitTest::GetInstance()->current_test_info()->name() +
                            ".jsonl";
};

TEST_F(File, AHistoryComesBack) {
  History history;
  history.request_memory = Seconds(7);
  history.limit_reached = true;
  history.lock_delay = Seconds(8);
  history.operations = {FullOp(), FullOp()};
  ASSERT_TRUE(WriteHistory(path_, history).ok());
  const auto back = ReadHistory(path_);
  ASSERT_TRUE(back.ok()) << back.error().message;
  EXPECT_EQ(back->request_memory, Seconds(7));
  EXPECT_EQ(back->lock_delay, Seconds(8));
  EXPECT_TRUE(back->limit_reached);
  EXPECT_EQ(back->operations.size(), 2U);
}

TEST_F(File, ErrorsNameTheLine) {
  Write("{\"holdfast_history\":1}\n" + ToLine(FullOp()) + "\n{\"kind\":\"write\"}\n");
  auto back = ReadHistory(path_);
  ASSERT_FALSE(back.ok());
  EXPECT_THAT(back.error().message, HasSubstr("line 3"));
  EXPECT_EQ(back.error().field, "invoked_ns");

  Write("{\"holdfast_history\":2}\n");
  EXPECT_EQ(ReadHistory(path_).error().field, "holdfast_history");
  Write("");
  EXPECT_EQ(ReadHistory(path_).error().field, "holdfast_history");
  Write("{\"holdfast_history\":1}\n" + std::string(kLineBytesMax + 1, ' ') + "\n");
  EXPECT_EQ(ReadHistory(path_).error().limit, "at most 16384 bytes");
  EXPECT_EQ(ReadHistory(path_ + ".not").error().code, ErrorCode::kNotFound);
  EXPECT_EQ(WriteHistory("/nowhere/at/all", {}).error().code, ErrorCode::kIo);
}

}  // namespace
}  // namespace holdfast::verify
