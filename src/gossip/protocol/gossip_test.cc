// The pieces of gossip. Whole companies are in tests/cluster/gossip_simulation_test.cc.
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
  std::string key(Keys::kShortest, letter);
  return key;
}

Card CardOf(const std::string& name) {
  return {name, false, "eu", name + ":1", {}, {}};
}

TEST(Keys, TheFirstSignsAndAnyIsTaken) {
  const std::string signed_by_a = Keys::Parse(Key('a') + "\n" + Key('b'))->Sign("word");
  EXPECT_EQ(Keys::Parse(Key('b') + "\n" + Key('a'))->Verify(signed_by_a), "word");
  EXPECT_EQ(Keys::Parse(Key('b'))->Verify(signed_by_a), std::nullopt);
  for (std::size_t at = 0; at < signed_by_a.size(); ++at) {
    std::string changed = signed_by_a;
    changed[at] ^= 1;
    EXPECT_EQ(Keys::Parse(Key('a'))->Verify(changed), std::nullopt);
    EXPECT_EQ(Keys::Parse(Key('a'))->Verify(signed_by_a.substr(0, at)), std::nullopt);
  }
}

TEST(Keys, AreReadAsPeopleSaveThem) {
  EXPECT_EQ(*Keys::Parse("\xEF\xBB\xBF# since May\r\n\r\n " + Key('a') + " \r\n"),
            *Keys::Parse(Key('a')));
  EXPECT_THAT(Keys::Parse("secret").error().message, HasSubstr("only 6 characters"));
  EXPECT_THAT(Keys::Parse("\n").error().message, HasSubstr("0 keys"));
  EXPECT_THAT(Keys::Parse("\xFF\xFE" + Key('a')).error().message, HasSubstr("UTF-8"));
}

TEST(Way, IsJudgedByItsOwnRoundTrips) {
  Way near;
  Way far;
  EXPECT_EQ(near.StateAt(kStart), WayState::kUntried);
  for (int i = 0; i < 20; ++i) {
    near.OnAck(Millis(1));
    far.OnAck(Millis(i % 2 == 0 ? 150 : 250));
  }
  near.OnPing(kStart);
  far.OnPing(kStart);
  EXPECT_EQ(near.StateAt(kStart + Millis(50)), WayState::kOpen);
  EXPECT_EQ(near.StateAt(kStart + Millis(300)), WayState::kDoubtful);
  EXPECT_EQ(far.StateAt(kStart + Millis(300)), WayState::kOpen);
  EXPECT_EQ(far.StateAt(kStart + Millis(600)), WayState::kDoubtful);
  near.OnSilence();
  EXPECT_EQ(near.StateAt(kStart), WayState::kClosed);
  near.OnAck(Millis(1));
  EXPECT_EQ(near.StateAt(kStart + Seconds(9)), WayState::kOpen);
}

TEST(Membership, TellsAMemberWithoutItsFileWhatIsSaidOfIt) {
  Membership witness(CardOf("w"), 1, 1, kStart);
  witness.OnPacket(Encode({.from = {CardOf("a"), 100}}), kStart);
  witness.OnPacket(
      Encode({.from = {CardOf("b"), 1}, .rumours = {{CardOf("a"), 100, State::kDead}}}), kStart);
  witness.TakePackets();

  Membership again(CardOf("a"), 1, 2, kStart);
  again.SetSeeds({"w:1"});
  again.Advance(kStart);
  for (int round = 0; round < 2; ++round) {
    for (const Packet& packet : again.TakePackets()) {
      witness.OnPacket(packet.bytes, kStart);
    }
    for (const Packet& packet : witness.TakePackets()) {
      again.OnPacket(packet.bytes, kStart);
    }
  }
  EXPECT_EQ(again.incarnation(), 101U);
  EXPECT_EQ(witness.List(kStart).front().word.state, State::kAlive);
}

TEST(Membership, NoMessageIsLongerThanADatagram) {
  const std::string longest(kTextBytes - 3, 'x');
  const auto card = [&](int number) {
    const std::string text = longest + std::to_string(number);
    return Card{text, true, text, text, text, text};
  };
  Membership member(card(0), 1, 1, kStart);
  member.SetSeeds({"seed:1"});
  for (int i = 1; i < 200; ++i) {
    member.OnPacket(Encode({.kind = Kind::kPull,
                            .from = {card(i), 1},
                            .buckets = std::vector<std::uint32_t>(Roster::kBuckets)}),
                    kStart);
  }
  for (BootTime now = kStart; now < kStart + Seconds(10); now += Millis(50)) {
    member.Advance(now);
  }
  const std::vector<Packet> packets = member.TakePackets();
  EXPECT_GT(packets.size(), 1000U);
  for (const Packet& packet : packets) {
    ASSERT_LE(packet.bytes.size(), kMessageBytes);
  }
}

TEST(Membership, OutlivesDamagedMessages) {
  Membership member(CardOf("m"), 1, 1, kStart);
  std::mt19937 random(1);  // NOLINT(cert-msc51-cpp,cert-msc32-c): the same in each run
  std::size_t taken = 0;
  for (int i = 0; i < 20'000; ++i) {
    const auto any = [&] {
      return Rumour{CardOf(std::string(1, static_cast<char>('i' + random() % 6))), random() % 4,
                    static_cast<State>(1 + random() % 4), static_cast<std::uint32_t>(random() % 5)};
    };
    std::string bytes = Encode({static_cast<Kind>(1 + random() % 8),
                                any(),
                                any().card.name,
                                random(),
                                0,
                                std::vector<std::uint32_t>(random() % 2 * Roster::kBuckets),
                                {any(), any()}});
    bytes[random() % bytes.size()] ^= static_cast<char>(random() % 2 * random());
    const BootTime now = kStart + Millis(20) * i;
    taken += member.OnPacket(bytes, now) ? 1 : 0;
    member.Advance(now);
    for (const Packet& packet : member.TakePackets()) {
      ASSERT_TRUE(Decode(packet.bytes).has_value());
    }
  }
  EXPECT_GT(taken, 10'000U);
}

}  // namespace
}  // namespace holdfast::gossip
