// Tests how the identities of a file and of the log combine, and what a node remembers about them.
#include "common/auth/directory.h"

#include <random>

#include <gtest/gtest.h>

#include "common/auth/token_hash.h"
#include "common/auth/token_memory.h"

namespace holdfast::auth {
namespace {

// Each letter is one token.
KnownIdentity Known(const std::string& name, std::string_view tokens,
                    std::vector<std::string> namespaces = {}) {
  KnownIdentity identity{{name, Role::kUser, std::move(namespaces), {}}, {}};
  for (const char token : tokens) {
    identity.tokens.push_back(HashOfToken({&token, 1}));
  }
  return identity;
}

class DirectoryTest : public testing::Test {
 protected:
  DirectoryTest() { directory_.SetFileIdentities({Known("root", "r"), Known("old", "o")}); }

  // Returns whether open calls have to be authenticated again.
  bool Log(LoggedIdentity change) {
    const std::uint64_t before = directory_.revocations();
    directory_.ApplyLog({std::move(change)}, directory_.revision() + 1);
    return directory_.revocations() > before;
  }
  std::string Verdict(const Directory::Found& found) const {
    const Status status = found.ok() ? directory_.CheckCurrent(**found) : found.error();
    return status.ok() ? (*found)->principal : ErrorCodeName(status.error().code);
  }
  std::string ByToken(const char* token) const {
    return Verdict(directory_.FindByToken(HashOfToken(token)));
  }
  std::string ByName(const char* name) const {
    return Verdict(directory_.FindByName(name, /*admits_unknown=*/true));
  }

  Directory directory_;
};

TEST_F(DirectoryTest, AStartingNodeKnowsOnlyTheFileWithoutWhatWasImported) {
  directory_.AwaitLog({"old"});
  Log({Known("app", "a")});
  directory_.SetFollowsLog(false);
  for (const std::string& verdict : {ByToken("a"), ByToken("o"), ByToken("?"), ByName("app"),
                                     ByName("old"), ByName("unknown")}) {
    EXPECT_EQ(verdict, "UNAVAILABLE");
  }
  EXPECT_EQ(ByToken("r"), "root");
  directory_.SetFollowsLog(true);
  EXPECT_EQ(ByToken("a"), "app");
  EXPECT_EQ(ByToken("?"), "UNAUTHENTICATED");
  EXPECT_EQ(ByToken("o"), "old") << "a restored log may lack the import";
}

TEST_F(DirectoryTest, NotesTheRevisionThatReplacedATable) {
  for (const char* name : {"app", "old", "old", "app"}) {
    Log({Known(name, "")});
  }
  EXPECT_EQ(directory_.file_identities()->replaced_at, 2U);
}

TEST_F(DirectoryTest, BeingCutOffMattersOnlyOnceTheLogHasIdentities) {
  directory_.SetFollowsLog(false);
  EXPECT_EQ(ByName("unknown"), "unknown");
  EXPECT_EQ(ByToken("?"), "UNAUTHENTICATED");
  Log({Known("app", "a")});
  directory_.SetFollowsLog(false);
  EXPECT_EQ(ByName("unknown"), "UNAVAILABLE");
  EXPECT_EQ(ByToken("a"), "UNAVAILABLE");
  EXPECT_EQ(ByToken("r"), "root");
}

TEST_F(DirectoryTest, OnlyAChangeThatTakesSomethingAwayIsARevocation) {
  EXPECT_FALSE(Log({Known("app", "a")}));
  EXPECT_FALSE(Log({Known("app", "ab")}));
  EXPECT_TRUE(Log({Known("app", "b")}));
  EXPECT_TRUE(Log({Known("app", "b", {"payments"})}));
  EXPECT_EQ(ByName("till"), "till");
  EXPECT_TRUE(Log({Known("till", "")}));
  EXPECT_TRUE(Log({Known("till", ""), true}));
  EXPECT_EQ(ByName("till"), "UNAUTHENTICATED");
}

TEST_F(DirectoryTest, TheLogReplacesATableAndAnEditOfThatIsReported) {
  Log({Known("old", "n"), false, Known("old", "o").Digest()});
  EXPECT_EQ(ByToken("o"), "UNAUTHENTICATED");
  EXPECT_TRUE(directory_.file_identities()->ignored.empty());
  const Id128 digest = directory_.file_identities()->digest;
  directory_.SetFileIdentities({Known("root", "r"), Known("old", "x")});
  EXPECT_EQ(ByToken("x"), "UNAUTHENTICATED");
  EXPECT_EQ(directory_.file_identities()->ignored, std::vector<std::string>{"old"});
  directory_.SetFileIdentities({Known("root", "r")});
  EXPECT_EQ(directory_.file_identities()->digest, digest);
}

TEST(KnownIdentity, TheDigestIgnoresOnlyTheOrder) {
  EXPECT_EQ(Known("a", "12", {"x", "y"}).Digest(), Known("a", "21", {"y", "x"}).Digest());
  EXPECT_NE(Known("a", "12").Digest(), Known("a", "1").Digest());
  EXPECT_NE(Known("a", "1", {"x"}).Digest(), Known("a", "1").Digest());
}

TEST(TokenMemory, AnOldFileUndoesNoRevocationAndKeepsNewerTokens) {
  std::string saved;
  for (const auto& [in_file, accepted] :
       std::vector<std::pair<std::string, std::string>>{{"a", "a"},
                                                        {"ab", "ab"},
                                                        {"b", "b"},
                                                        {"ab", "b"},
                                                        {"a", "b"},
                                                        {"ac", "c"},
                                                        {"c", "c"},
                                                        {"cd", "cd"},
                                                        {"c", "c"},
                                                        {"cd", "c"},
                                                        {"d", ""},
                                                        {"e", "e"}}) {
    TokenMemory memory = TokenMemory::Parse(saved).value();
    std::vector identities{Known("app", in_file)};
    EXPECT_EQ(memory.Apply(identities).empty(), in_file == accepted);
    EXPECT_EQ(identities[0].tokens, Known("app", accepted).tokens) << in_file;
    saved = memory.Format();
  }
}

TEST(TokenMemory, TheRevocationsOfABackupApplyToAnOldFile) {
  TokenMemory memory;
  std::vector identities{Known("app", "bc")};
  memory.Apply(identities);
  memory.Revoke(Known("app", "ab").tokens);
  EXPECT_EQ(memory.ListRevoked(), Known("app", "ab").tokens);
  identities = {Known("app", "a")};
  EXPECT_FALSE(memory.Apply(identities).empty());
  EXPECT_EQ(identities[0].tokens, Known("app", "c").tokens);
}

TEST(TokenMemory, ADamagedFileIsRefusedOrReadsBackTheSame) {
  const std::string hash = LineOfHash(HashOfToken("a"));
  const std::string whole = "valid " + hash + " app\nrevoked " + hash + "\nreplaced old\n";
  EXPECT_EQ(TokenMemory::Parse(whole)->Format(), whole);
  EXPECT_FALSE(TokenMemory::Parse("revoked " + hash.substr(0, 40)).ok());
  for (unsigned seed = 0; seed < 500; ++seed) {
    std::mt19937 random(seed);
    std::string text = whole;
    const std::size_t position = random() % text.size();
    text[position] = static_cast<char>(random());
    if (const Result<TokenMemory> memory = TokenMemory::Parse(text); memory.ok()) {
      EXPECT_EQ(TokenMemory::Parse(memory->Format())->Format(), memory->Format());
    }
  }
}

}  // namespace
}  // namespace holdfast::auth
