#include "service/console/login.h"

#include <string>

#include <gtest/gtest.h>

namespace holdfast::console {
namespace {

constexpr const char* kAuthorization = "Bearer 0123456789abcdefghijklmn";

http::HttpResponse LogInWith(const std::string& authorization, bool over_tls = false) {
  return LogIn({"POST", "/ui/login", {{"host", "a:7420"}, {"authorization", authorization}}, {}},
               over_tls);
}

struct Halves {
  explicit Halves(const http::HttpResponse& response) {
    const std::string_view field = response.Field("Set-Cookie");
    cookie = field.substr(0, field.find(';'));
    const std::size_t begin = response.body.find(":\"") + 2;
    key = response.body.substr(begin, response.body.rfind('"') - begin);
  }
  std::string cookie;
  std::string key;
};

std::string Join(const std::string& cookie, const std::string& key, const char* host = "a:7420") {
  return AuthorizationOfLogin({"GET",
                               "/v1/whoami",
                               {{"host", host}, {"cookie", cookie}, {"holdfast-console-key", key}},
                               {}});
}

TEST(ConsoleLogin, OnlyBothHalvesOfOneLoginGiveTheToken) {
  const Halves first(LogInWith(kAuthorization));
  const Halves second(LogInWith(kAuthorization));
  EXPECT_EQ(Join("other=1; " + first.cookie + "; more=2", first.key), kAuthorization);
  EXPECT_EQ(Join(first.cookie, ""), "");
  EXPECT_EQ(Join("", first.key), "");
  EXPECT_EQ(Join(first.cookie, "not base64!"), "");
  EXPECT_EQ(Join(first.cookie, first.key.substr(4)), "");
  EXPECT_NE(Join(first.cookie, second.key), kAuthorization);
  EXPECT_EQ(Join(first.cookie, first.key, "a:7421"), "") << "each port has its own cookie";
}

TEST(ConsoleLogin, TheCookieIsHiddenFromScriptsAndOtherSites) {
  EXPECT_TRUE(LogInWith(kAuthorization).Field("Set-Cookie").ends_with("HttpOnly; SameSite=Strict"));
  EXPECT_TRUE(LogInWith(kAuthorization, true).Field("Set-Cookie").ends_with("; Secure"));
}

http::HttpResponse LogInAt(const std::string& base, bool over_tls = false) {
  return LogIn({"POST",
                "/ui/login",
                {{"host", "node-1:7420"},
                 {"authorization", kAuthorization},
                 {"holdfast-console-base", base}},
                {}},
               over_tls);
}

TEST(ConsoleLogin, BehindAProxyTheCookieFollowsTheAddressInTheBrowser) {
  const std::string base = "https://proxy:8443/tools/holdfast/";
  const http::HttpResponse response = LogInAt(base);
  EXPECT_TRUE(response.Field("Set-Cookie")
                  .ends_with("; Path=/tools/holdfast/v1; HttpOnly; SameSite=Strict; Secure"));
  EXPECT_TRUE(LogInAt("http://proxy/", true)
                  .Field("Set-Cookie")
                  .ends_with("; Path=/v1; HttpOnly; SameSite=Strict"));

  const Halves halves(response);
  const http::HttpRequest at_another_node{"GET",
                                          "/v1/whoami",
                                          {{"host", "node-2:7430"},
                                           {"cookie", halves.cookie},
                                           {"holdfast-console-key", halves.key},
                                           {"holdfast-console-base", base}},
                                          {}};
  EXPECT_EQ(AuthorizationOfLogin(at_another_node), kAuthorization);
  EXPECT_TRUE(LogOut(at_another_node)
                  .Field("Set-Cookie")
                  .starts_with("holdfast_console_8443=; Path=/tools/holdfast/v1;"));
}

TEST(ConsoleLogin, RefusesAnAddressThatNoCookieCanHave) {
  for (const char* base :
       {"/holdfast/", "http://proxy", "http://proxy/a", "http://proxy/a;b/", "http://proxy/a b/"}) {
    const http::HttpResponse response = LogInAt(base);
    EXPECT_EQ(response.status, 400) << base;
    EXPECT_EQ(response.Field("Set-Cookie"), "") << base;
  }
  EXPECT_EQ(LogInAt("http://proxy/" + std::string(1024, 'a') + "/").status, 400);
}

TEST(ConsoleLogin, NeedsATokenThatFitsIntoACookie) {
  EXPECT_EQ(LogInWith("").status, 400);
  EXPECT_EQ(LogInWith(std::string(2049, 'x')).status, 400);
  EXPECT_LT(LogInWith(std::string(2048, 'x')).Field("Set-Cookie").size(), 4096U);
}

}  // namespace
}  // namespace holdfast::console
