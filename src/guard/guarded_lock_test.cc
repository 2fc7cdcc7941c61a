// Tests which spellings of a name a guard takes for the same lock.
#include "guard/guarded_lock.h"

#include <random>

#include <gtest/gtest.h>

#include "common/base/lock_name.h"
#include "guard/routes.h"

namespace holdfast::guard {
namespace {

// This is the digest form of "abc", the first test vector of FIPS 180.
constexpr const char* kDigestOfAbc =
    "sha256:ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";

// Returns the verdict on a write to the path, if the lock `stored_key` has the token 42.
std::string VerdictOn(const std::string& route, const std::string& path, const std::string& header,
                      const std::string& stored_key = "") {
  const Result<GuardedLock> lock = Routes::Parse({route})->FindLock(path);
  return FenceVerdictName(CheckFenceHeader(header, *lock, [&](const std::string& name) {
                            return name == StoredNameOfKey(stored_key) ? 42U : 0U;
                          }).verdict);
}

TEST(GuardedLock, HasOneTokenForAllSpellings) {
  for (const char* route : {"/{id}=a{id}", "/{id}=%61{id}"}) {
    for (const std::string name : {"abc", "%61%62%63", kDigestOfAbc}) {
      EXPECT_EQ(VerdictOn(route, "/b%63", "42@" + name, "abc"), "ACCEPTED") << name;
      EXPECT_EQ(VerdictOn(route, "/bc", "41@" + name, "abc"), "FENCE_STALE") << name;
      EXPECT_EQ(VerdictOn(route, "/bC", "43@" + name, "abc"), "FENCE_OTHER_LOCK") << name;
    }
  }
}

TEST(GuardedLock, DoesNotDecodeAValueFromThePathAgain) {
  EXPECT_EQ(VerdictOn("/{id}=a/{id}", "/%2541", "41@a/%2541", "a/%41"), "FENCE_STALE");
  EXPECT_EQ(VerdictOn("/{id}=a/{id}", "/%2541", "41@a/%2541", "a/A"), "ACCEPTED");
  EXPECT_EQ(VerdictOn("/{id}=a/{id}", "/%2541", "41@a/A"), "FENCE_OTHER_LOCK");
  EXPECT_EQ(VerdictOn("/{id}=5%{id}", "/41", "41@5%2541"), "ACCEPTED");
  EXPECT_EQ(VerdictOn("/{id}=5%{id}", "/41", "41@5A"), "FENCE_OTHER_LOCK");
  EXPECT_EQ(VerdictOn("/{id}=%7bid%7d", "/1", "41@{id}"), "ACCEPTED");
}

TEST(GuardedLock, AcceptsTheVerbatimTextOfTheRoute) {
  EXPECT_EQ(VerdictOn("/{id}=a/{id}", "/%2541", "42@a/%41", "a/%41"), "ACCEPTED");
  EXPECT_EQ(VerdictOn("/{id}=a/{id}", "/%2541", "41@a/%41", "a/%41"), "FENCE_STALE");
  for (const char* key : {"U/A", "U/%41"}) {
    EXPECT_EQ(VerdictOn("/{id}=%55/{id}", "/%2541", "42@%55/%41", key), "ACCEPTED") << key;
    EXPECT_EQ(VerdictOn("/{id}=%55/{id}", "/%2541", "41@%55/%41", key), "FENCE_STALE") << key;
  }
  EXPECT_EQ(VerdictOn("/=a/%2541", "/1", "42@a/%41"), "FENCE_OTHER_LOCK");
}

TEST(GuardedLock, LimitsTheNameAfterDecoding) {
  const std::string name = LockNameOfKey(std::string(255, 'A'));
  EXPECT_EQ(VerdictOn("/{id}={id}", "/" + name, "1@" + name), "ACCEPTED");
  for (const std::string& header :
       {"1@" + name + "A", "0@" + name, "@" + name, name, "1@" + name.substr(3) + "\t"}) {
    EXPECT_EQ(VerdictOn("/{id}={id}", "/" + name, header), "FENCE_MALFORMED") << header;
  }
}

TEST(GuardedLock, AcceptsAndStoresTheFenceOfEveryKey) {
  const std::vector<std::string> pieces = {"a", "A", "%", "4", "1", " ", "\t", "я", "🔒", "\xff"};
  for (unsigned seed = 0; seed < 2000; ++seed) {
    std::mt19937 random(seed);
    std::string key;
    for (const std::size_t size = 1 + random() % (seed % 2 == 0 ? 8 : 1020); key.size() < size;) {
      key += pieces[random() % pieces.size()];
    }
    const FenceCheck check = CheckFenceHeader("1@" + FenceNameOfKey(key), {key, key},
                                              [](const std::string& /*name*/) { return 0U; });
    ASSERT_EQ(check.verdict, FenceVerdict::kAccepted) << seed;
    ASSERT_TRUE(Fence::IsSameLock(LockNameOfKey(key), ReadableNameOfKey(key))) << seed;
    const std::string stored = StoredNameOfKey(key);
    ASSERT_TRUE(Fence::Parse("1@" + stored).has_value()) << seed;
    ASSERT_EQ(StoredNameOfKey(KeyOfLockName(stored)), stored) << seed;
  }
}

TEST(Fence, DecodesOnlyCompleteEscapesAndOnlyOnce) {
  for (const char* text : {"%", "%4", "%4g", "%-4", "%+4", "% 4", "%%"}) {
    EXPECT_TRUE(Fence::IsSameLock(text, LockNameOfKey(text))) << text;
  }
  EXPECT_TRUE(Fence::IsSameLock("%%4a", "%J"));
  EXPECT_FALSE(Fence::IsSameLock("%2541", "%41"));
  EXPECT_FALSE(Fence::IsSameLock("%41", "a"));
  EXPECT_FALSE(Fence::IsSameLock("%41", "A%00"));
}

}  // namespace
}  // namespace holdfast::guard
