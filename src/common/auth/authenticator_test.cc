// The cases that concern the authenticator alone. service/api/auth_test.cc tests it together with
// rights.
#include "common/auth/authenticator.h"

#include <filesystem>
#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/auth/token_hash.h"

namespace holdfast::auth {
namespace {

class AuthenticatorTest : public testing::Test {
 protected:
  ~AuthenticatorTest() override { std::filesystem::remove_all(folder_); }

  // Writes the token file of an identity, and returns that identity.
  Identity WithToken(const std::string& name, const std::string& token) const {
    std::filesystem::create_directories(folder_);
    std::ofstream(folder_ + "/" + name) << token << "\n";
    Identity identity;
    identity.name = name;
    identity.token_file = {folder_ + "/" + name};
    return identity;
  }

  // Returns the caller's principal, or the message of the refusal.
  static std::string Identify(const Authenticator& authenticator, std::string_view header,
                              const std::string& certificate_name = "") {
    const auto caller = authenticator.Authenticate({header, {}, certificate_name});
    return caller.ok() ? (*caller)->principal : caller.error().message;
  }

  const std::string folder_ = testing::TempDir() + "authenticator." +
                              testing::UnitTest::GetInstance()->current_test_info()->name();
};

TEST_F(AuthenticatorTest, CountsOnlyTheReloadsThatTakeATokenAway) {
  const std::string first(20, 'a');
  const std::string second(20, 'b');
  const std::string third(20, 'c');
  auto authenticator =
      Authenticator::Create({.identities = {WithToken("ann", first), WithToken("bob", third)}});
  ASSERT_TRUE(authenticator.ok());
  const auto reload = [&](const std::string& of_ann, const std::string& of_bob) {
    WithToken("ann", of_ann);
    WithToken("bob", of_bob);
    EXPECT_TRUE(authenticator->Reload().ok());
    return authenticator->directory().revocations();
  };
  EXPECT_EQ(reload(first + "\n" + second, third), 0U);
  EXPECT_EQ(reload(second, third), 1U);
  EXPECT_EQ(reload(second, third), 1U);
  EXPECT_EQ(reload(third, second), 2U);
}

TEST_F(AuthenticatorTest, AWrongTokenIsRefusedEvenWithAValidCertificate) {
  const auto authenticator =
      Authenticator::Create({.identities = {WithToken("worker", "the-token-of-worker"),
                                            WithToken("till", "the-token-of-the-till")},
                             .client_certificates = true});
  ASSERT_TRUE(authenticator.ok());
  EXPECT_EQ(Identify(*authenticator, "", "till"), "till");
  EXPECT_EQ(Identify(*authenticator, "bEARER the-token-of-worker", "till"), "worker");
  EXPECT_EQ(Identify(*authenticator, "Bearer the token of nobody", "till"), "unknown token");
  EXPECT_THAT(Identify(*authenticator, "Basic d29ya2Vy", "till"),
              testing::HasSubstr("Bearer TOKEN"));
}

TEST_F(AuthenticatorTest, AnUnlistedCertificateIsRefusedOnceAnIdentityExists) {
  AuthenticatorOptions options{.identities = {}, .client_certificates = true};
  EXPECT_EQ(Identify(*Authenticator::Create(options), "", "till"), "till");
  options.identities = {WithToken("worker", "the-token-of-worker")};
  EXPECT_THAT(Identify(*Authenticator::Create(options), "", "till"),
              testing::StartsWith("there is no identity till"));
  options.requires_identity = false;
  EXPECT_EQ(Identify(*Authenticator::Create(options), "", "till"), "till");
}

TEST_F(AuthenticatorTest, WithoutIdentitiesOnlyTheOwnAccountOnLoopbackIsAnAdministrator) {
  const auto role_of = [](const AuthenticatorOptions& options, bool is_own_account) {
    Credentials credentials;
    credentials.is_own_account = is_own_account;
    credentials.is_local = true;
    const auto caller = Authenticator::Create(options)->Authenticate(credentials);
    EXPECT_EQ((*caller)->principal, kAnonymous);
    return (*caller)->role;
  };
  EXPECT_EQ(role_of({}, true), Role::kAdmin);
  EXPECT_EQ(role_of({}, false), Role::kUser);
  EXPECT_EQ(role_of({.identities = {}, .loopback = false}, true), Role::kUser);
  EXPECT_EQ(role_of({.identities = {}, .loopback = false, .local_admin = true}, false),
            Role::kAdmin);
}

TEST_F(AuthenticatorTest, RemovingTheLastTokenOfAFileRevokesIt) {
  const std::string token(20, 'a');
  for (const std::string& rest : {"# " + token, std::string()}) {
    auto authenticator = Authenticator::Create({.identities = {WithToken("a", token)}});
    ASSERT_TRUE(authenticator.ok());
    WithToken("a", rest);
    EXPECT_FALSE(authenticator->Reload().ok());
    EXPECT_EQ(Identify(*authenticator, "Bearer " + token), "unknown token");
  }
}

TEST_F(AuthenticatorTest, AFileThatWasJustTruncatedRevokesNothingUntilItStaysEmpty) {
  const std::string token(20, 'a');
  auto authenticator = Authenticator::Create({.identities = {WithToken("a", token)}});
  ASSERT_TRUE(authenticator.ok());
  std::filesystem::resize_file(folder_ + "/a", 0);
  EXPECT_FALSE(authenticator->Reload().ok());
  EXPECT_EQ(Identify(*authenticator, "Bearer " + token), "a");
  std::filesystem::last_write_time(folder_ + "/a",
                                   std::chrono::file_clock::now() - std::chrono::seconds(10));
  EXPECT_FALSE(authenticator->Reload().ok());
  EXPECT_EQ(Identify(*authenticator, "Bearer " + token), "unknown token");
}

TEST_F(AuthenticatorTest, ACommentIsRefusedEvenIfItsHashIsStored) {
  for (const std::string& comment :
       {std::string(20, '#'), std::string(20, '-'), std::string("#administrators-only")}) {
    const auto authenticator =
        Authenticator::Create({.identities = {WithToken("a", LineOfHash(HashOfToken(comment)))}});
    ASSERT_TRUE(authenticator.ok());
    EXPECT_THAT(Identify(*authenticator, "Bearer " + comment), testing::HasSubstr("begin with #"));
  }
}

TEST_F(AuthenticatorTest, AnAgentAdmitsEverybodyAndKeepsTheHeader) {
  const auto authenticator = Authenticator::Create({.identities = {}, .passes_on = true});
  ASSERT_TRUE(authenticator.ok());
  EXPECT_FALSE(authenticator->IsOpen());
  const auto caller = authenticator->Authenticate({"Bearer unknown here", {}, ""});
  ASSERT_TRUE(caller.ok());
  EXPECT_EQ((*caller)->principal, kBehindAgent);
  EXPECT_EQ((*caller)->authorization, "Bearer unknown here");
}

TEST_F(AuthenticatorTest, OneUnreadableFileDoesNotHoldUpTheReloadOfAnother) {
  auto authenticator =
      Authenticator::Create({.identities = {WithToken("a", "the-first-token-of-a"),
                                            WithToken("b", "the-first-token-of-b")}});
  ASSERT_TRUE(authenticator.ok());
  std::filesystem::remove(folder_ + "/a");
  WithToken("b", "the-second-token-of-b");
  EXPECT_FALSE(authenticator->Reload().ok());
  EXPECT_EQ(Identify(*authenticator, "Bearer the-first-token-of-a"), "a");
  EXPECT_EQ(Identify(*authenticator, "Bearer the-first-token-of-b"), "unknown token");
  EXPECT_EQ(Identify(*authenticator, "Bearer the-second-token-of-b"), "b");
}

TEST_F(AuthenticatorTest, OtherTablesReplaceTheCurrentOnesAndMayAwaitTheirTokens) {
  const Identity a = WithToken("a", "the-first-token-of-a");
  const Identity b = WithToken("b", "the-first-token-of-b");
  std::filesystem::remove(folder_ + "/b");
  EXPECT_FALSE(Authenticator::Create({.identities = {a, b}}).ok());
  auto authenticator = Authenticator::Create({.identities = {a, b}, .awaits_tokens = true});
  ASSERT_TRUE(authenticator.ok());
  EXPECT_FALSE(authenticator->ReplaceIdentities({}).ok());
  EXPECT_FALSE(authenticator->ReplaceIdentities({b, b}).ok());
  EXPECT_EQ(Identify(*authenticator, "Bearer the-first-token-of-a"), "a");

  EXPECT_FALSE(authenticator->ReplaceIdentities({b}).ok());
  EXPECT_EQ(Identify(*authenticator, "Bearer the-first-token-of-a"), "unknown token");
  EXPECT_EQ(Identify(*authenticator, "Bearer the-first-token-of-b"), "unknown token");
  WithToken("b", "the-first-token-of-b");
  EXPECT_TRUE(authenticator->Reload().ok());
  EXPECT_EQ(Identify(*authenticator, "Bearer the-first-token-of-b"), "b");
}

TEST_F(AuthenticatorTest, AReloadThatGivesTwoIdentitiesOneTokenChangesNothing) {
  auto authenticator =
      Authenticator::Create({.identities = {WithToken("a", "the-first-token-of-a"),
                                            WithToken("b", "the-first-token-of-b")}});
  ASSERT_TRUE(authenticator.ok());
  WithToken("b", "the-first-token-of-a");
  EXPECT_FALSE(authenticator->Reload().ok());
  EXPECT_EQ(Identify(*authenticator, "Bearer the-first-token-of-a"), "a");
  EXPECT_EQ(Identify(*authenticator, "Bearer the-first-token-of-b"), "b");
}

}  // namespace
}  // namespace holdfast::auth
