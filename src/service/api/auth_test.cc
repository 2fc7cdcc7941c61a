#include "service/api/auth.h"

#include <filesystem>
#include <fstream>
#include <utility>

#include <gtest/gtest.h>

namespace holdfast::api {
namespace {

// printf %s holdfast-test-token | sha256sum
constexpr char kHash[] = "38e8b40a6ea345de7837c8d3dfc3166254cb7e9237c45249bc6363cc0fb3145d";

Identity Named(std::string name, std::string hash = {}) {
  Identity identity;
  identity.name = std::move(name);
  if (!hash.empty()) {
    identity.token_sha256 = {std::move(hash)};
  }
  return identity;
}

class TokenFile {
 public:
  explicit TokenFile(const std::string& text)
      : path_(testing::TempDir() + "token." +
              testing::UnitTest::GetInstance()->current_test_info()->name()) {
    std::ofstream(path_) << text;
  }
  ~TokenFile() { std::filesystem::remove(path_); }
  const std::string& path() const { return path_; }
  void Replace(const std::string& text) const { std::ofstream(path_) << text; }

 private:
  std::string path_;
};

Credentials Header(std::string_view authorization) {
  Credentials credentials;
  credentials.authorization = authorization;
  return credentials;
}

Credentials Certificate(std::string name, std::vector<std::string> uris = {}) {
  Credentials credentials;
  credentials.certificate_name = std::move(name);
  credentials.certificate_uris = std::move(uris);
  return credentials;
}

ErrorCode Refusal(const Authenticator& authenticator, const Credentials& credentials) {
  const auto caller = authenticator.Authenticate(credentials);
  EXPECT_FALSE(caller.ok());
  return caller.ok() ? ErrorCode::kInternal : caller.error().code;
}

TEST(AuthTest, WithoutIdentitiesEverybodyIsAnonymous) {
  const auto loopback = Authenticator::Create({});
  EXPECT_TRUE(loopback->IsOpen());
  EXPECT_EQ((*loopback->Authenticate({}))->principal, "anonymous");
  EXPECT_EQ((*loopback->Authenticate({}))->role, Role::kUser);
  AuthenticatorOptions reachable;
  reachable.loopback = false;
  EXPECT_EQ((*Authenticator::Create(reachable)->Authenticate({}))->role, Role::kUser);
}

TEST(AuthTest, KnowsBearersByTheHashOfTheirToken) {
  const TokenFile file("correct horse battery\n");
  Identity reader = Named("reader");
  reader.token_file = {file.path()};
  Identity chief =
      Named("chief", "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef");
  chief.role = Role::kAdmin;
  const auto authenticator = Authenticator::Create({.identities = {chief, reader}});
  ASSERT_TRUE(authenticator.ok());
  EXPECT_FALSE(authenticator->IsOpen());
  const auto caller = authenticator->Authenticate(Header("Bearer correct horse battery"));
  ASSERT_TRUE(caller.ok());
  EXPECT_EQ((*caller)->principal, "reader");
  EXPECT_EQ((*caller)->role, Role::kUser);
  EXPECT_TRUE(authenticator->Authenticate(Header("bearer correct horse battery")).ok());
  for (const char* wrong :
       {"", "Bearer ", "Bearer correct horse batterx", "Bearer correct horse battery ",
        "Basic correct horse battery", "correct horse battery"}) {
    EXPECT_EQ(Refusal(*authenticator, Header(wrong)), ErrorCode::kUnauthenticated) << wrong;
  }
}

TEST(AuthTest, AHashStandsForItsTokenAndIsNotOne) {
  const auto authenticator = Authenticator::Create({.identities = {Named("hashed", kHash)}});
  ASSERT_TRUE(authenticator.ok());
  const std::string hash_as_token = std::string("Bearer ") + kHash;
  EXPECT_EQ((*authenticator->Authenticate(Header("Bearer holdfast-test-token")))->principal,
            "hashed");
  EXPECT_EQ(Refusal(*authenticator, Header(hash_as_token)), ErrorCode::kUnauthenticated);
}

TEST(AuthTest, ACertificateIsItsUriOrItsCommonName) {
  Identity spiffe = Named("spiffe://corp/billing");
  spiffe.role = Role::kAdmin;
  spiffe.namespaces = {"billing"};
  const auto authenticator = Authenticator::Create(
      {.identities = {spiffe}, .client_certificates = true, .requires_identity = false});
  ASSERT_TRUE(authenticator.ok());
  const auto by_uri =
      authenticator->Authenticate(Certificate("ignored", {"spiffe://corp/billing"}));
  EXPECT_EQ((*by_uri)->principal, "spiffe://corp/billing");
  EXPECT_EQ((*by_uri)->role, Role::kAdmin);
  EXPECT_EQ((*by_uri)->namespaces, std::vector<std::string>{"billing"});
  const auto by_name = authenticator->Authenticate(Certificate("worker-7"));
  EXPECT_EQ((*by_name)->principal, "worker-7");
  EXPECT_EQ((*by_name)->role, Role::kUser);
  // Two URIs do not say which one is meant, so the common name counts.
  EXPECT_EQ((*authenticator->Authenticate(Certificate("n", {"a:b", "c:d"})))->principal, "n");
  EXPECT_EQ(Refusal(*authenticator, Certificate("anonymous")), ErrorCode::kUnauthenticated);
  EXPECT_EQ(Refusal(*authenticator, Certificate("a b")), ErrorCode::kUnauthenticated);
  EXPECT_EQ(Refusal(*authenticator, {}), ErrorCode::kUnauthenticated);
  // A wrong token is refused although the certificate is good.
  Credentials both = Certificate("worker-7");
  both.authorization = "Bearer x";
  EXPECT_EQ(Refusal(*authenticator, both), ErrorCode::kUnauthenticated);
}

TEST(AuthTest, RefusesBadIdentities) {
  const auto limit_of = [](std::vector<Identity> identities) {
    const auto made = Authenticator::Create({.identities = std::move(identities)});
    EXPECT_FALSE(made.ok());
    EXPECT_EQ(made.error().field, "identity");
    return made.ok() ? "" : made.error().limit;
  };
  EXPECT_EQ(limit_of({Named("a", "abc")}), "64 hexadecimal digits");
  EXPECT_EQ(limit_of({Named("a", kHash), Named("a", kHash)}),
            "unique names; one identity can have several tokens");
  EXPECT_EQ(limit_of({Named("a", kHash), Named("b", kHash)}), "a unique token");
  EXPECT_NE(limit_of({Named("anonymous", kHash)}).find("anonymous"), std::string::npos);
  EXPECT_NE(limit_of({Named("a b", kHash)}).find("[!-~]"), std::string::npos);
  EXPECT_NE(limit_of({Named("nobody")}).find("token_sha256"), std::string::npos);
  Identity bad_namespace = Named("a", kHash);
  bad_namespace.namespaces = {"Bad"};
  EXPECT_NE(limit_of({bad_namespace}), "");
  const TokenFile short_token("short\n");
  Identity weak = Named("a");
  weak.token_file = {short_token.path()};
  EXPECT_EQ(limit_of({weak}), "16 .. 4096 bytes in token_file");
}

TEST(AuthTest, AMissingTokenFileIsNamed) {
  Identity identity = Named("a");
  const std::string path = testing::TempDir() + "there-is-no-such-token";
  identity.token_file = {path};
  const auto made = Authenticator::Create({.identities = {identity}});
  ASSERT_FALSE(made.ok());
  EXPECT_EQ(made.error().code, ErrorCode::kInvalidArgument);  // not to be tried again and again
  EXPECT_NE(made.error().message.find(path), std::string::npos);
}

TEST(AuthTest, ATokenIsReplacedWhileTheOldOneIsInUse) {
  const TokenFile file("the-first-long-token\n");
  Identity worker = Named("worker", kHash);
  worker.token_file = {file.path()};
  auto authenticator = Authenticator::Create({.identities = {worker}});
  ASSERT_TRUE(authenticator.ok());
  const auto principal = [&](const char* token) {
    const auto caller = authenticator->Authenticate(Header(std::string("Bearer ") + token));
    return caller.ok() ? (*caller)->principal : "nobody";
  };
  EXPECT_EQ(principal("the-first-long-token"), "worker");
  EXPECT_EQ(principal("holdfast-test-token"), "worker");
  file.Replace("\xef\xbb\xbfthe-first-long-token\r\n  the-second-long-token  \r\n\r\n");
  EXPECT_EQ(principal("the-second-long-token"), "nobody");
  ASSERT_TRUE(authenticator->Reload().ok());
  EXPECT_EQ(principal("the-first-long-token"), "worker");
  EXPECT_EQ(principal("the-second-long-token"), "worker");
  file.Replace("short\n");
  EXPECT_FALSE(authenticator->Reload().ok());
  EXPECT_EQ(principal("the-second-long-token"), "worker");
  file.Replace("the-second-long-token\n");
  ASSERT_TRUE(authenticator->Reload().ok());
  EXPECT_EQ(principal("the-first-long-token"), "nobody");
}

ErrorCode CodeOf(const Status& status) {
  return status.ok() ? ErrorCode::kInternal : status.error().code;
}

TEST(AuthTest, AuthorizesByRoleAndNamespace) {
  const Caller user{"u", Role::kUser, {}, {}};
  const Caller limited{"l", Role::kUser, {"billing"}, {}};
  const Caller local_admin{"la", Role::kAdmin, {"billing"}, {}};
  const Caller admin{"a", Role::kAdmin, {}, {}};
  const std::variant<core::Command, core::Query> in_billing =
      core::Command{"x", "billing", core::Renew{}};
  const std::variant<core::Command, core::Query> in_default =
      core::Command{"x", "default", core::Renew{}};
  EXPECT_TRUE(Authorize(user, Access::kUser, in_default).ok());
  EXPECT_EQ(CodeOf(Authorize(user, Access::kAdmin, in_default)), ErrorCode::kPermissionDenied);
  EXPECT_TRUE(Authorize(limited, Access::kUser, in_billing).ok());
  EXPECT_EQ(CodeOf(Authorize(limited, Access::kUser, in_default)), ErrorCode::kPermissionDenied);
  EXPECT_TRUE(Authorize(local_admin, Access::kAdmin, in_billing).ok());
  EXPECT_EQ(CodeOf(Authorize(local_admin, Access::kAdmin, in_default)),
            ErrorCode::kPermissionDenied);
  const std::variant<core::Command, core::Query> level =
      core::Command{"x", "", core::SetFeatureLevel{1}};
  EXPECT_EQ(CodeOf(Authorize(local_admin, Access::kAdmin, level)), ErrorCode::kPermissionDenied);
  EXPECT_TRUE(Authorize(admin, Access::kAdmin, level).ok());
}

TEST(AuthTest, OnlyAnAdministratorOfAllNamespacesSetsAShare) {
  const Caller local_admin{"la", Role::kAdmin, {"billing"}, {}};
  const Caller admin{"a", Role::kAdmin, {}, {}};
  for (const auto verb : {core::NamespaceVerb::kCreate, core::NamespaceVerb::kSet}) {
    core::ChangeNamespace change{verb, "billing", {}};
    change.patch.strict = true;
    EXPECT_TRUE(Authorize(local_admin, Access::kAdmin, core::Command{"x", "", change}).ok());
    change.patch.quota_share_percent = 100;
    EXPECT_EQ(CodeOf(Authorize(local_admin, Access::kAdmin, core::Command{"x", "", change})),
              ErrorCode::kPermissionDenied);
    EXPECT_TRUE(Authorize(admin, Access::kAdmin, core::Command{"x", "", change}).ok());
  }
}

bool May(const Caller& caller, const std::variant<core::Command, core::Query>& request) {
  return Authorize(caller, Access::kUser, request).ok();
}

template <typename Action>
core::Command Do(const char* resource) {
  Action action;
  action.resource = resource;
  return {"p", "default", action};
}

TEST(AuthTest, AReaderLooksAndChangesNothing) {
  const Caller reader{"r", Role::kReader, {}, {}};
  EXPECT_TRUE(May(reader, core::Query(core::Describe{"default", "a"})));
  EXPECT_TRUE(May(reader, core::Query(core::List{"default", "", 0, ""})));
  EXPECT_TRUE(May(reader, core::Query(core::GetCounts{})));
  EXPECT_FALSE(May(reader, Do<core::Acquire>("a")));
  EXPECT_FALSE(May(reader, Do<core::Release>("a")));
  EXPECT_FALSE(May(reader, core::Command{"p", "default", core::OpenSession{}}));
}

TEST(AuthTest, RightsAreAboutPrefixes) {
  const Caller caller{"c", Role::kUser, {}, {{"orders/", true}, {"stock/", false}}};
  EXPECT_TRUE(May(caller, Do<core::Acquire>("orders/1")));
  EXPECT_TRUE(May(caller, core::Query(core::Describe{"default", "orders/1"})));
  EXPECT_FALSE(May(caller, Do<core::Acquire>("stock/1")));
  EXPECT_TRUE(May(caller, core::Query(core::Describe{"default", "stock/1"})));
  EXPECT_FALSE(May(caller, core::Query(core::Describe{"default", "orders"})));
  EXPECT_TRUE(May(caller, core::Query(core::List{"default", "orders/7", 0, ""})));
  EXPECT_FALSE(May(caller, core::Query(core::List{"default", "o", 0, ""})));
  EXPECT_TRUE(May(caller, core::Command{"p", "default", core::OpenSession{}}));
}

TEST(AuthTest, ARequestSaysItselfWhetherItNeedsAnAdministrator) {
  const Caller user{"u", Role::kUser, {}, {}};
  EXPECT_FALSE(May(user, Do<core::Break>("a")));
  EXPECT_FALSE(May(user, core::Command{"p", "", core::ChangeNamespace{}}));
  EXPECT_FALSE(May(user, core::Command{"p", "default", core::SetPool{}}));
  EXPECT_FALSE(May(user, core::Command{"p", "", core::NoPromote{}}));
}

TEST(AuthTest, ScriptsAreARight) {
  Caller caller{"c", Role::kAdmin, {}, {}};
  for (const bool scripts : {true, false}) {
    caller.scripts = scripts;
    EXPECT_EQ(May(caller, core::Query(core::FindScript{})), scripts);
    EXPECT_EQ(May(caller, core::Command{"p", "", core::KeepScript{}}), scripts);
  }
}

TEST(AuthTest, AQuotaAgentNeedsTheRightToLockSomething) {
  for (const bool locks : {true, false}) {
    const Caller caller{"c", Role::kUser, {}, {{"stock/", locks}}};
    EXPECT_EQ(May(caller, core::Command{"p", "default", core::RenewQuota{}}), locks);
    EXPECT_EQ(May(caller, core::Command{"p", "default", core::LeaveQuota{}}), locks);
  }
}

TEST(AuthTest, FindsTheNamespaceOfARequest) {
  using Request = std::variant<core::Command, core::Query>;
  EXPECT_EQ(NamespaceOf(Request(core::Query(core::Describe{"n", "r"}))), "n");
  EXPECT_EQ(NamespaceOf(Request(core::Query(core::GetNamespace{"n"}))), "n");
  EXPECT_EQ(NamespaceOf(Request(core::Query(core::ListNamespaces{}))), std::nullopt);
  core::ChangeNamespace change;
  change.name = "c";
  EXPECT_EQ(NamespaceOf(Request(core::Command{"p", "", change})), "c");
}

}  // namespace
}  // namespace holdfast::api
