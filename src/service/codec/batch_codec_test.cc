#include "service/codec/batch_codec.h"

#include <gtest/gtest.h>

#include "service/core/limits.h"

namespace holdfast::codec {
namespace {

core::Batch BatchOfEveryCommand() {
  core::Batch batch;
  batch.epoch = 3;
  batch.time = Timestamp(Seconds(7));
  batch.wall = WallTime(Seconds(1'700'000'000));
  core::Acquire acquire;
  acquire.resource = "orders/42";
  acquire.request_id = "r-1";
  acquire.owner = "worker";
  acquire.ttl = Seconds(30);
  acquire.wait = Millis(1500);
  acquire.metadata = {{"host", "a"}, {"pid", "7"}};
  acquire.campaign = true;
  acquire.value = "10.0.0.1:80";
  acquire.client = core::ClientContext{"c1", 9, 4};
  acquire.lease_id = Hash128("lease");
  core::ChangeNamespace change;
  change.verb = core::NamespaceVerb::kCreate;
  change.name = "money";
  change.patch.protection = core::Guarantee::kFenced;
  change.patch.ttl_max = Seconds(60);
  const auto add = [&](std::string principal, std::string name_space, core::CommandBody body) {
    batch.commands.push_back(
        core::Command{std::move(principal), std::move(name_space), std::move(body)});
  };
  add("", "", core::EpochStart{3, Seconds(10)});
  add("alice", "default", acquire);
  add("alice", "default", core::Renew{"a", Hash128("1")});
  add("alice", "money", core::Release{"a", Hash128("2")});
  add("bob", "money", core::Cancel{"a", "r", "o", core::ClientContext{"c", 2, 1}});
  add("", "", core::Detach{77, 3});
  add("root", "default", core::Break{"a", "stuck", true, true, true});
  add("root", "default", core::Proclaim{"a", Hash128("3"), "v"});
  add("root", "default", core::OpenSession{"r", "o", Seconds(5), {}, Hash128("4")});
  add("root", "default", core::KeepAlive{Hash128("5")});
  add("root", "default", core::CloseSession{Hash128("6")});
  add("root", "", change);
  add("", "", core::SetFeatureLevel{1});
  add("", "", core::RecoverState{1'000'000, Seconds(610)});
  // And each as it is made, so that no command of any part is missing.
  [&]<typename... Body>(core::Types<Body...> /*commands*/) {
    (add("", "", Body{}), ...);
  }(core::Messages::Commands{});
  return batch;
}

std::string Encoded(const core::Batch& batch) {
  ByteWriter out;
  EncodeBatch(batch, core::kFeatureLevelMax, out);
  return out.Take();
}

TEST(BatchCodec, EveryCommandSurvivesTheRoundTripByteForByte) {
  const core::Batch batch = BatchOfEveryCommand();
  const std::string bytes = Encoded(batch);
  const Result<DecodedBatch> decoded = DecodeBatch(bytes);
  ASSERT_TRUE(decoded.ok());
  EXPECT_EQ(Encoded(decoded->batch), bytes);
  const auto& acquire = std::get<core::Acquire>(decoded->batch.commands[1].body);
  EXPECT_EQ(acquire.metadata, std::get<core::Acquire>(batch.commands[1].body).metadata);
  EXPECT_EQ(acquire.client.answered_below, 4U);
  EXPECT_EQ(decoded->batch.commands[4].principal, "bob");
  EXPECT_EQ(decoded->batch.commands[5].principal, "");
}

TEST(BatchCodec, ACompressedBatchDecodesToTheSameCommands) {
  core::Batch batch = BatchOfEveryCommand();
  batch.commands.resize(100, batch.commands[1]);
  ByteWriter plain;
  EncodeBatch(batch, core::kCompactStorageLevel, plain);
  const std::string compressed = CompressBatch(plain.bytes());
  EXPECT_EQ(compressed[0], kCompressedBatchFormat);
  EXPECT_LT(compressed.size(), plain.size() / 4);
  const DecodedBatch decoded = DecodeBatch(compressed).value();
  EXPECT_EQ(decoded.feature_level, core::kCompactStorageLevel);
  EXPECT_EQ(Encoded(decoded.batch), Encoded(batch));
  for (std::size_t size = 0; size < compressed.size(); ++size) {
    EXPECT_EQ(DecodeBatch(compressed.substr(0, size)).error().code, ErrorCode::kCorrupt) << size;
  }
}

TEST(BatchCodec, ABatchThatWouldNotShrinkStaysUncompressed) {
  ByteWriter tick;
  EncodeBatch({}, core::kCompactStorageLevel, tick);
  EXPECT_EQ(CompressBatch(tick.bytes()), tick.bytes());
}

// Logs, and the nodes and agents of other releases, depend on these numbers.
TEST(BatchCodec, ReleasedMessagesKeepTheirTags) {
  using Messages = core::Messages;
  const auto tag_of = [](const core::CommandBody& body) {
    return Messages::kCommandNumbers[body.index()];
  };
  EXPECT_EQ(tag_of(core::Proclaim{}), 7U);
  EXPECT_EQ(tag_of(core::OpenSession{}), 8U);
  EXPECT_EQ(tag_of(core::RecoverState{}), 14U);
  EXPECT_EQ(tag_of(core::FlushKeys{}), 516U);
  EXPECT_EQ(tag_of(core::DeleteLease{}), 1794U);
  EXPECT_EQ(Messages::kCommandNumbers[Messages::Commands::IndexOf<core::ForgetRun>()], 2051U);
  EXPECT_EQ(Messages::kCommandNumbers[Messages::Commands::IndexOf<core::ChangeIdentity>()], 2305U);
  EXPECT_EQ(Messages::kOutcomeNumbers[Messages::Outcomes::IndexOf<core::NoSuchNamespace>()], 17U);
  EXPECT_EQ(Messages::kQueryNumbers[Messages::Queries::IndexOf<core::StepDown>()], 9U);
  EXPECT_EQ(Messages::kViewNumbers[Messages::Views::IndexOf<core::NoSuchNamespace>()], 9U);
}

TEST(BatchCodec, TheSizeBoundHoldsForEveryCommand) {
  for (const core::Command& command : BatchOfEveryCommand().commands) {
    core::Batch one;
    const std::size_t empty = Encoded(one).size();
    one.commands.push_back(command);
    EXPECT_LE(Encoded(one).size() - empty, EncodedSizeBound(command));
  }
}

TEST(BatchCodec, TruncatedAndFlippedBatchesAreRefusedOrDecodeToSomethingThatReencodes) {
  const std::string bytes = Encoded(BatchOfEveryCommand());
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(DecodeBatch(std::string_view(bytes).substr(0, size)).ok()) << size;
  }
  for (std::size_t bit = 0; bit < 8 * bytes.size(); ++bit) {
    std::string damaged = bytes;
    damaged[bit / 8] = static_cast<char>(damaged[bit / 8] ^ (1 << (bit % 8)));
    if (const Result<DecodedBatch> decoded = DecodeBatch(damaged); decoded.ok()) {
      EXPECT_FALSE(Encoded(decoded->batch).empty());
    }
  }
}

TEST(BatchCodec, ACommandOfANewerBuildIsUnsupportedNotCorrupt) {
  core::Batch batch;
  batch.commands.push_back({"", "", core::SetFeatureLevel{1}});
  std::string bytes = Encoded(batch);
  ASSERT_EQ(bytes[bytes.size() - 2], 13) << "the command's number comes before its field";
  bytes[bytes.size() - 2] = 99;
  const Result<DecodedBatch> decoded = DecodeBatch(bytes);
  ASSERT_FALSE(decoded.ok());
  EXPECT_EQ(decoded.error().code, ErrorCode::kUnsupported);
}

TEST(BatchCodec, ANewerFeatureLevelIsUnsupportedNotCorrupt) {
  ByteWriter out;
  EncodeBatch(core::Batch{}, core::kFeatureLevelMax + 1, out);
  const Result<DecodedBatch> decoded = DecodeBatch(out.bytes());
  ASSERT_FALSE(decoded.ok());
  EXPECT_EQ(decoded.error().code, ErrorCode::kUnsupported);
}

}  // namespace
}  // namespace holdfast::codec
