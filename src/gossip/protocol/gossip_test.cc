// Unit tests of the gossip protocol. tests/cluster/gossip_simulation_test.cc tests whole groups.
#include <random>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "gossip/protocol/keyring.h"
#include "gossip/protocol/membership.h"

namespace holdfast::gossip {
namespace {

using ::testing::HasSubstr;

constexpr BootTime kStart{Seconds(100)};

std::string Key(char letter) {
  std::string key(Keyring::kMinKeyLength, letter);
  return key;
}

MemberInfo MakeInfo(const std::string& name) {
  return {name, false, "eu", name + ":1", {}, {}};
}

TEST(Keyring, FirstKeySignsAndAnyKeyVerifies) {
  const std::string signed_by_a = Keyring::Parse(Key('a') + "\n" + Key('b'))->Sign("word");
  EXPECT_EQ(Keyring::Parse(Key('b') + "\n" + Key('a'))->Verify(signed_by_a), "word");
  EXPECT_EQ(Keyring::Parse(Key('b'))->Verify(signed_by_a), std::nullopt);
  for (std::size_t at = 0; at < signed_by_a.size(); ++at) {
    std::string changed = signed_by_a;
    changed[at] ^= 1;
    EXPECT_EQ(Keyring::Parse(Key('a'))->Verify(changed), std::nullopt);
    EXPECT_EQ(Keyring::Parse(Key('a'))->Verify(signed_by_a.substr(0, at)), std::nullopt);
  }
}

TEST(Keyring, AcceptsByteOrderMarkCommentsAndSpaces) {
  EXPECT_EQ(*Keyring::Parse("\xEF\xBB\xBF# since May\r\n\r\n " + Key('a') + " \r\n"),
            *Keyring::Parse(Key('a')));
  EXPECT_EQ(*Keyring::Parse(Key('#') + "\n" + Key('a') + " # new"), *Keyring::Parse(Key('a')));
  EXPECT_THAT(Keyring::Parse(Key('-')).error().message, HasSubstr("begin a comment with #"));
  EXPECT_THAT(Keyring::Parse("secret").error().message, HasSubstr("only 6 characters"));
  EXPECT_THAT(Keyring::Parse("\n").error().message, HasSubstr("0 keys"));
  EXPECT_THAT(Keyring::Parse("\xFF\xFE" + Key('a')).error().message, HasSubstr("UTF-8"));
}

TEST(Link, TimeoutFollowsMeasuredRoundTrips) {
  Link near;
  Link far;
  EXPECT_EQ(near.StateAt(kStart), LinkState::kUntried);
  for (int i = 0; i < 20; ++i) {
    near.OnAck(Millis(1));
    far.OnAck(Millis(i % 2 == 0 ? 150 : 250));
  }
  near.OnPing(kStart);
  far.OnPing(kStart);
  EXPECT_EQ(near.StateAt(kStart + Millis(50)), LinkState::kOpen);
  EXPECT_EQ(near.StateAt(kStart + Millis(300)), LinkState::kDoubtful);
  EXPECT_EQ(far.StateAt(kStart + Millis(300)), LinkState::kOpen);
  EXPECT_EQ(far.StateAt(kStart + Millis(600)), LinkState::kDoubtful);
  near.OnProbeFailed();
  EXPECT_EQ(near.StateAt(kStart), LinkState::kClosed);
  near.OnAck(Millis(1));
  EXPECT_EQ(near.StateAt(kStart + Seconds(9)), LinkState::kOpen);
}

TEST(Membership, CorrectsAMemberThatLostItsIncarnationFile) {
  Membership witness(MakeInfo("w"), 1, 1, kStart);
  witness.OnPacket(Encode({.from = {MakeInfo("a"), 100}}), kStart);
  witness.OnPacket(
      Encode({.from = {MakeInfo("b"), 1}, .updates = {{MakeInfo("a"), 100, State::kDead}}}),
      kStart);
  witness.TakePackets();

  Membership restarted(MakeInfo("a"), 1, 2, kStart);
  restarted.SetSeeds({"w:1"});
  restarted.Advance(kStart);
  for (int round = 0; round < 2; ++round) {
    for (const Packet& packet : restarted.TakePackets()) {
      witness.OnPacket(packet.bytes, kStart);
    }
    for (const Packet& packet : witness.TakePackets()) {
      restarted.OnPacket(packet.bytes, kStart);
    }
  }
  EXPECT_EQ(restarted.incarnation(), 101U);
  EXPECT_EQ(witness.List(kStart).front().latest.state, State::kAlive);
}

TEST(Membership, NoMessageIsLongerThanADatagram) {
  const std::string longest(kMaxTextBytes - 3, 'x');
  const auto info = [&](int number) {
    const std::string text = longest + std::to_string(number);
    return MemberInfo{text, true, text, text, text, text};
  };
  Membership member(info(0), 1, 1, kStart);
  member.SetSeeds({"seed:1"});
  for (int i = 1; i < 200; ++i) {
    member.OnPacket(Encode({.type = MessageType::kSyncRequest,
                            .from = {info(i), 1},
                            .buckets = std::vector<std::uint32_t>(MemberTable::kBuckets)}),
                    kStart);
  }
  for (BootTime now = kStart; now < kStart + Seconds(10); now += Millis(50)) {
    member.Advance(now);
  }
  const std::vector<Packet> packets = member.TakePackets();
  EXPECT_GT(packets.size(), 1000U);
  for (const Packet& packet : packets) {
    ASSERT_LE(packet.bytes.size(), kMaxMessageBytes);
  }
}

TEST(Membership, SurvivesCorruptMessages) {
  Membership member(MakeInfo("m"), 1, 1, kStart);
  std::mt19937 random(1);  // NOLINT(cert-msc51-cpp,cert-msc32-c): deterministic
  std::size_t accepted = 0;
  for (int i = 0; i < 20'000; ++i) {
    const auto random_update = [&] {
      return Update{MakeInfo(std::string(1, static_cast<char>('i' + random() % 6))), random() % 4,
                    static_cast<State>(1 + random() % 4), static_cast<std::uint32_t>(random() % 5)};
    };
    std::string bytes = Encode({static_cast<MessageType>(1 + random() % 8),
                                random_update(),
                                random_update().info.name,
                                random(),
                                0,
                                std::vector<std::uint32_t>(random() % 2 * MemberTable::kBuckets),
                                {random_update(), random_update()}});
    const auto is_damaged = random() % 2;
    const auto flipped_bits = static_cast<char>(is_damaged * random());
    bytes[random() % bytes.size()] ^= flipped_bits;
    const BootTime now = kStart + Millis(20) * i;
    accepted += member.OnPacket(bytes, now) ? 1 : 0;
    member.Advance(now);
    for (const Packet& packet : member.TakePackets()) {
      ASSERT_TRUE(Decode(packet.bytes).has_value());
    }
  }
  EXPECT_GT(accepted, 10'000U);
}

}  // namespace
}  // namespace holdfast::gossip
