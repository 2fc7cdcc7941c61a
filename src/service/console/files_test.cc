#include "service/console/files.h"

#include <string>
#include <utility>

#include <gtest/gtest.h>

namespace holdfast::console {
namespace {

http::HttpResponse Get(const std::string& target,
                       std::vector<std::pair<std::string, std::string>> fields = {}) {
  return ServeFile({"GET", target, std::move(fields), {}},
                   {{"index.html", "text/html", "page", "zipped page"},
                    {"console.js", "text/javascript", "script", "zipped script"}});
}

TEST(ConsoleFiles, EveryPathThatNamesNoFileGetsThePage) {
  EXPECT_EQ(Get("/ui/console.js?v=1").body, "script");
  for (const char* target : {"/ui", "/ui/", "/ui/locks?prefix=console.js", "/ui/../console.js"}) {
    const http::HttpResponse response = Get(target);
    EXPECT_EQ(response.body, "page") << target;
    EXPECT_TRUE(response.Field("Content-Security-Policy").starts_with("default-src 'none';"));
  }
  EXPECT_FALSE(IsConsolePath("/uid"));
}

TEST(ConsoleFiles, ThePageNamesItsFilesRelativeToItsOwnPath) {
  const auto page = [](const char* target) {
    return ServeFile({"GET", target, {{"accept-encoding", "gzip"}}, {}},
                     {{"index.html", "text/html", R"(src="ui/a" href="ui/b")", "zipped"}})
        .body;
  };
  EXPECT_EQ(page("/ui?a=b/c"), R"(src="ui/a" href="ui/b")");
  EXPECT_EQ(page("/ui/lock?name=b/c"), R"(src="../ui/a" href="../ui/b")");
  EXPECT_EQ(page("/ui/locks/"), R"(src="../../ui/a" href="../../ui/b")");
}

TEST(ConsoleFiles, AreCompressedOnlyIfTheClientAcceptsThat) {
  for (const char* accepts : {"gzip", "br, GZIP;q=0.5"}) {
    EXPECT_EQ(Get("/ui/console.js", {{"accept-encoding", accepts}}).body, "zipped script");
  }
  for (const char* refuses : {"", "br", "gzip;q=0", "gzip; q=0.0"}) {
    EXPECT_EQ(Get("/ui/console.js", {{"accept-encoding", refuses}}).body, "script") << refuses;
  }
}

TEST(ConsoleFiles, AnUnchangedFileIsNotSentAgain) {
  const std::string tag(Get("/ui").Field("ETag"));
  EXPECT_EQ(Get("/ui", {{"if-none-match", tag}}).status, 304);
  EXPECT_EQ(Get("/ui/console.js", {{"if-none-match", tag}}).status, 200);
}

TEST(ConsoleFiles, ABuildWithoutThemSaysHowToGetThem) {
  const http::HttpResponse response = ServeFile({"GET", "/ui", {}, {}}, {});
  EXPECT_EQ(response.status, 404);
  EXPECT_NE(response.body.find("HOLDFAST_CONSOLE=ON"), std::string::npos);
}

}  // namespace
}  // namespace holdfast::console
