// Tests a C++ client that connects with a profile.
#include <fstream>

#include "common/auth/token_hash.h"
#include "holdfast/client.h"
#include "tests/integration/server_fixture.h"

namespace holdfast::client {
namespace {

class ProfileTest : public server::ServerFixture {
 protected:
  void Write(const char* file, const std::string& text) {
    std::ofstream(folder() + "/" + file) << text;
  }
  static std::string Sha256Of(const std::string& token) {
    return auth::FormatTokenHash(auth::HashOfToken(token));
  }
};

TEST_F(ProfileTest, AClientFollowsARotationAndNeverFallsBackToPlainText) {
  const std::string root = auth::CreateToken();
  const std::string first = auth::CreateToken();
  const std::string second = auth::CreateToken();
  config().identities = {{"root", auth::Role::kAdmin, {Sha256Of(root)}, {}, {}, {}}};
  Start();
  Write("endpoints", "\xef\xbb\xbf " + server().address() + "\r\n");
  Write("token", root);
  EXPECT_FALSE(Client::CreateFromProfile(folder()).ok());
  Write("tls", "no\n");
  EXPECT_FALSE(Client::CreateFromProfile(folder()).ok());
  Write("tls", "off\r\n");
  const auto admin = Client::CreateFromProfile(folder()).value();
  EXPECT_EQ(admin->AddIdentity({.name = "app", .role = "chief"}).error().field, "role");
  ASSERT_TRUE(admin->AddIdentity({.name = "app", .token_sha256 = Sha256Of(first)}).ok());

  Write("token", first);
  const auto application = Client::CreateFromProfile(folder()).value();
  EXPECT_EQ(application->WhoAmI()->principal, "app");
  ASSERT_TRUE(admin->AddToken({.name = "app", .token_sha256 = Sha256Of(second)}).ok());
  ASSERT_TRUE(admin->RevokeToken({.name = "app", .token_sha256 = Sha256Of(first)}).ok());
  EXPECT_EQ(application->WhoAmI().error().code, ErrorCode::kUnauthenticated);
  Write("token", second);
  EXPECT_EQ(application->WhoAmI()->principal, "app");
}

TEST_F(ProfileTest, ALongListOfRevocationsIsCopiedAndLocksAClientOut) {
  const std::string root = auth::CreateToken();
  const std::string leaked = auth::CreateToken();
  config().identities = {{"root", auth::Role::kAdmin, {Sha256Of(root)}, {}, {}, {}}};
  Start();
  Write("endpoints", server().address());
  Write("tls", "off");
  Write("token", root);
  const auto admin = Client::CreateFromProfile(folder()).value();
  const auto added = admin->AddIdentity({.name = "app", .token_sha256 = Sha256Of(leaked)});
  ASSERT_TRUE(added.ok() && added->identity.changed_at.has_value());

  // The list needs several requests and pages. A token in the configuration file stays valid.
  std::vector<std::string> hashes{Sha256Of(root), Sha256Of(leaked)};
  for (int number = 0; number < 2100; ++number) {
    hashes.push_back(Sha256Of(std::to_string(number)));
  }
  ASSERT_TRUE(admin->RevokeTokens(hashes, "copied from another region").ok());
  EXPECT_EQ(admin->ListRevokedTokens().value(), hashes);
  EXPECT_EQ(admin->ListRevokedTokens(hashes.back()).value(), std::vector{hashes.back()});
  EXPECT_EQ(admin->ListIdentities("app", false, {})->rows.at(0).changed_at,
            added->identity.changed_at);
  EXPECT_EQ(admin->RevokeTokens({"abc"}, {}).error().field, "sha256");
  Write("token", leaked);
  EXPECT_EQ(Client::CreateFromProfile(folder()).value()->WhoAmI().error().code,
            ErrorCode::kUnauthenticated);
}

}  // namespace
}  // namespace holdfast::client
