// Tests the floor for each kind of evidence and of wrong clock, and over random histories.
#include "service/core/recovery/token_floor.h"

#include <random>

#include <gtest/gtest.h>

#include "common/base/planted.h"
#include "service/core/limits.h"

namespace holdfast::core {
namespace {

constexpr Duration kFloorDay = Seconds(86'400);
constexpr Token kTokensPerDay = 86'400'000'000;
constexpr WallTime kBackupTime = kTokenEpoch + 400 * kFloorDay;
constexpr WallTime kRestoreTime = kBackupTime + kFloorDay;
constexpr Token kClockAtRestore = 401 * kTokensPerDay;
constexpr Token kByHand = Token{1} << 50U;

Token FloorOf(const FloorEvidence& evidence, WallTime now = kRestoreTime) {
  return ChooseTokenFloor(evidence, now).value().value;
}

bool AsksForFloor(const FloorEvidence& evidence, WallTime now = kRestoreTime) {
  const Result<TokenFloor> floor = ChooseTokenFloor(evidence, now);
  return !floor.ok() && floor.error().field == "token_floor" &&
         floor.error().message.contains("--token-floor");
}

TEST(TokenFloor, ComesFromTheClockWhateverTheOperatorTypes) {
  EXPECT_EQ(FloorOf({}), kClockAtRestore);
  EXPECT_EQ(FloorOf({.newest = TokenSighting{2'000'000, kBackupTime}}), kClockAtRestore);
  EXPECT_EQ(FloorOf({.newest = TokenSighting{2'000'000, kBackupTime}, .given = 1'000'000}),
            kClockAtRestore);
  EXPECT_EQ(FloorOf({.given = kByHand}), kByHand);
}

TEST(TokenFloor, TokensAboveTheClockMayHaveGrownSinceTheBackup) {
  const TokenSighting backup{5, kBackupTime};
  EXPECT_EQ(FloorOf({.newest = TokenSighting{kByHand, kBackupTime}}), kByHand + kTokensPerDay);
  EXPECT_EQ(FloorOf({.newest = backup, .reported = kByHand}), kByHand + kTokensPerDay);
  EXPECT_EQ(FloorOf({.newest = TokenSighting{kTokenMax - 5, kBackupTime}}), kTokenMax);
}

TEST(TokenFloor, ARecentReportOrReservationDoesNotLiftTheTokensByTheAgeOfTheBackup) {
  const TokenSighting backup{5, kBackupTime};
  EXPECT_EQ(FloorOf({.newest = backup, .reported = kClockAtRestore - 1}), kClockAtRestore);
  EXPECT_EQ(FloorOf({.newest = backup, .reported = kClockAtRestore + 9}), kClockAtRestore + 9);
  EXPECT_EQ(FloorOf({.newest = backup, .reserved = kByHand}), kByHand);
}

TEST(TokenFloor, ARegionNeedsTheCeilingsOrAFloor) {
  const TokenSighting backup{5, kBackupTime};
  EXPECT_EQ(FloorOf({.newest = backup, .ceiling = kClockAtRestore}),
            kClockAtRestore + kTokensPerDay);
  EXPECT_TRUE(AsksForFloor({.newest = backup, .unknown_jumps = "nobody answers"}));
  EXPECT_EQ(FloorOf({.newest = backup, .unknown_jumps = "nobody answers", .given = 5}),
            kClockAtRestore);
}

TEST(TokenFloor, AWrongClockNeedsAFloorAndIsReplacedByTheTimeOfTheBackup) {
  const TokenSighting backup{1000, kBackupTime};
  for (const WallTime now :
       {WallTime(), kBackupTime - Millis(1), kBackupTime + 2000 * kFloorDay, WallTime::max()}) {
    EXPECT_TRUE(AsksForFloor({.newest = backup}, now));
    EXPECT_TRUE(AsksForFloor({.newest = backup, .given = 999}, now));
    EXPECT_EQ(FloorOf({.newest = backup, .given = 1000}, now), 400 * kTokensPerDay);
    EXPECT_EQ(FloorOf({.newest = backup, .given = kByHand}, now), kByHand);
    EXPECT_FALSE(AsksForFloor({.newest = backup, .reserved = 2000, .is_final = true}, now));
  }
  EXPECT_TRUE(AsksForFloor({}, kTokenEpoch - kFloorDay));
  EXPECT_TRUE(AsksForFloor({}, WallTime::max()));
}

// Grants run at up to the highest rate. Each restore takes any earlier backup or none at all, knows
// no other, and gets a floor that is far too low.
bool RepeatsAToken(std::uint32_t seed) {
  std::mt19937_64 random(seed);
  WallTime now = kBackupTime;
  Token last = random() % 2 == 0 ? 0 : TokenOfClock(now);
  std::vector<TokenSighting> backups;
  for (int step = 0; step < 200; ++step) {
    const Token passed_max = random() % 2 == 0 ? 1000 : kTokensPerDay;
    const Token passed = 1 + random() % passed_max;
    now += std::chrono::microseconds(passed);
    last += random() % 2 == 0 ? passed : random() % passed;
    if (backups.empty() || random() % 2 == 0) {
      backups.push_back({last, now});
      continue;
    }
    FloorEvidence evidence{.given = 1'000'000};
    if (random() % 4 != 0) {
      evidence.newest = backups[random() % backups.size()];
    }
    if (const Token highest = std::exchange(last, FloorOf(evidence, now)); last < highest) {
      return true;
    }
  }
  return false;
}

TEST(TokenFloor, NoOrderOfRestoresRepeatsAToken) {
  for (std::uint32_t seed = 0; seed < 200; ++seed) {
    ASSERT_FALSE(RepeatsAToken(seed)) << seed;
  }
#ifdef HOLDFAST_PLANTED_BUGS
  const PlantBug bug(Bug::kFloorFromOperatorOnly);
  EXPECT_TRUE(RepeatsAToken(0));
#endif
}

}  // namespace
}  // namespace holdfast::core
