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

}  // namespace
}  // namespace holdfast::client
