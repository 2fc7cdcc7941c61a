// Tests which lock a request needs, especially if its headers name a second path or another method.
#include "guard/required_lock.h"

#include <gtest/gtest.h>

namespace holdfast::guard {
namespace {

using HeaderList = std::vector<std::pair<std::string, std::string>>;

// Returns the name of the lock, or that of the error code.
std::string LockFor(const std::string& method, const std::string& target,
                    const HeaderList& headers = {}) {
  const Result<Routes> routes =
      Routes::Parse({"/docs/{id}=docs/{id}", "/docs=", "/spool=", "/shop/cart=shop", "/shop=shop"});
  MessageHead head;
  head.fields = headers;
  const Result<GuardedLock> lock = RequiredLock(*routes, method, target, head);
  return lock.ok() ? lock->key : ErrorCodeName(lock.error().code);
}

TEST(RequiredLock, IsThatOfTheDestination) {
  for (const char* url : {"/docs/1", "http://any:1/docs/1/a?b", "HTTPS://any/docs/%31"}) {
    EXPECT_EQ(LockFor("MOVE", "/spool/a", {{"Destination", url}}), "docs/1") << url;
    EXPECT_EQ(LockFor("COPY", "/docs/2", {{"destination", url}}), "docs/1") << url;
  }
  EXPECT_EQ(LockFor("MOVE", "/docs/1/a", {{"Destination", "/docs/1/b"}}), "docs/1");
  EXPECT_EQ(LockFor("MOVE", "/docs/1", {{"Destination", "/spool/a"}}), "docs/1");
  EXPECT_EQ(LockFor("COPY", "/docs/1", {{"Destination", "/spool/a"}}), "docs/1");
  EXPECT_EQ(LockFor("MOVE", "/spool/a", {{"Destination", "/spool/b"}}), "");
}

TEST(RequiredLock, RefusesADestinationThatIsAmbiguousOrHasNoRoute) {
  for (const char* url : {"1", "../docs/1", "/spool/../docs/1", "/spool/%2e%2e/docs/1", "/docs%2f1",
                          "/docs/1#a", "/docs/1%00", "/docs/.;/1", "ftp://any/docs/1",
                          "http://any\\docs/1", "http://any?/spool"}) {
    EXPECT_EQ(LockFor("MOVE", "/spool/a", {{"Destination", url}}), "INVALID_ARGUMENT") << url;
  }
  EXPECT_EQ(LockFor("MOVE", "/spool/a", {{"Destination", "/other"}}), "NOT_FOUND");
}

TEST(RequiredLock, RefusesARequestThatChangesThePathsOfTwoLocks) {
  const std::string refused = "PERMISSION_DENIED";
  EXPECT_EQ(LockFor("MOVE", "/docs/2", {{"Destination", "/docs/1"}}), refused);
  EXPECT_EQ(LockFor("COPY", "/spool", {{"Destination", "/docs/1"}, {"Destination", "/docs/2"}}),
            refused);
  EXPECT_EQ(LockFor("COPY", "/docs/2", {{"Destination", "/docs/1"}, {"X-HTTP-Method", "MOVE"}}),
            refused);
  EXPECT_EQ(LockFor("PUT", "/docs/2", {{"X-Original-URL", "/docs/1"}}), refused);
}

TEST(RequiredLock, RefusesToChangeACollectionThatContainsOtherLocks) {
  const std::string refused = "PERMISSION_DENIED";
  EXPECT_EQ(LockFor("DELETE", "/docs/"), refused);
  EXPECT_EQ(LockFor("MOVE", "/docs", {{"Destination", "/spool/a"}}), refused);
  EXPECT_EQ(LockFor("COPY", "/spool", {{"Destination", "/docs"}}), refused);
  EXPECT_EQ(LockFor("LOCK", "/docs", {{"Depth", "infinity"}}), refused);
  EXPECT_EQ(LockFor("POST", "/docs?_method=delete"), refused);
  EXPECT_EQ(LockFor("POST", "/docs"), "");
  EXPECT_EQ(LockFor("PROPFIND", "/docs", {{"Depth", "1"}}), "");
  EXPECT_EQ(LockFor("DELETE", "/shop"), "shop");
}

TEST(RequiredLock, IsNoneForTheReadsOfWebDav) {
  for (const char* method : {"PROPFIND", "REPORT", "SEARCH"}) {
    EXPECT_EQ(LockFor(method, "/docs/1", {{"Depth", "infinity"}}), "") << method;
    EXPECT_EQ(LockFor("GET", "/docs/1", {{"X-HTTP-Method", method}}), "") << method;
    EXPECT_EQ(LockFor(method, "/docs/1", {{"X-HTTP-Method", "PUT"}}), "docs/1") << method;
    EXPECT_EQ(LockFor("POST", "/docs/1", {{"X-HTTP-Method", method}}), "docs/1") << method;
  }
  for (const char* method : {"PROPPATCH", "MKCOL", "LOCK", "UNLOCK", "propfind"}) {
    EXPECT_EQ(LockFor(method, "/docs/1"), "docs/1") << method;
  }
}

TEST(RequiredLock, TakesAReadWithAMethodOverrideForAWrite) {
  for (const char* name :
       {"X-HTTP-Method-Override", "X-HTTP-Method", "x-method-override", "X_HTTP_METHOD_OVERRIDE"}) {
    EXPECT_EQ(LockFor("GET", "/docs/1", {{name, "GET, put"}}), "docs/1") << name;
    EXPECT_EQ(LockFor("GET", "/docs/1", {{name, "HEAD"}}), "") << name;
    EXPECT_EQ(LockFor("POST", "/docs/1", {{name, "GET"}}), "docs/1") << name;
  }
  EXPECT_EQ(LockFor("GET", "/docs/1?a=b&%5Fmethod=PUT"), "docs/1");
  EXPECT_EQ(LockFor("GET", "/docs/1?pay_method=card"), "");
}

TEST(RequiredLock, CoversEveryPathThatTheServiceMightUse) {
  EXPECT_EQ(LockFor("PUT", "/spool/a", {{"X-Original-URL", "/docs/1"}}), "docs/1");
  EXPECT_EQ(LockFor("PUT", "/spool/a", {{"X-Rewrite-URL", "/docs/1"}}), "docs/1");
  EXPECT_EQ(LockFor("PUT", "//spool/docs/1"), "docs/1");
  EXPECT_EQ(LockFor("PUT", "//docs/1"), "docs/1");
  EXPECT_EQ(LockFor("PUT", "http://spool/docs/1"), "INVALID_ARGUMENT");
  EXPECT_EQ(LockFor("PUT", "/spool/a", {{"x-amz-rename-source", "1"}}), "INVALID_ARGUMENT");
}

TEST(RequiredLock, IgnoresHeadersThatNameNoGuardedPath) {
  const Result<Routes> no_routes = Routes::Parse({});
  for (const char* name : {"Destination", "X-Original-URL", "X-Rewrite-URL"}) {
    for (const char* value : {"warehouse-3", "/api/docs/1", "https://any/hook", "/spool/a"}) {
      EXPECT_EQ(LockFor("POST", "/docs/1", {{name, value}}), "docs/1") << name << ": " << value;
      MessageHead head;
      head.fields.emplace_back(name, value);
      const Result<GuardedLock> lock = RequiredLock(*no_routes, "POST", "/docs/1", head);
      EXPECT_EQ(lock.ok() ? lock->key : lock.error().message, "docs/1") << name << ": " << value;
    }
    EXPECT_EQ(LockFor("POST", "/docs/1", {{name, "/docs/2"}}), "PERMISSION_DENIED") << name;
  }
  EXPECT_EQ(LockFor("POST", "/docs/1?_method=MOVE", {{"Destination", "2"}}), "INVALID_ARGUMENT");
}

TEST(RequiredLock, IsOneLockForRoutesThatSpellItDifferently) {
  const Result<Routes> routes = Routes::Parse({"/a/below=%53hop", "/a=Shop"});
  const Result<GuardedLock> lock = RequiredLock(*routes, "DELETE", "/a", {});
  EXPECT_EQ(lock.ok() ? lock->key : lock.error().message, "Shop");
  MessageHead head;
  head.fields.emplace_back("Destination", "/a/below");
  EXPECT_TRUE(RequiredLock(*routes, "MOVE", "/a/other", head).ok());
}

TEST(RequiredLock, IgnoresPathsThatAreOnlyRead) {
  EXPECT_EQ(LockFor("PUT", "/docs/1",
                    {{"x-amz-copy-source", "/docs/2"},
                     {"If", "</docs/2> ([\"etag\"])"},
                     {"Content-Location", "/docs/2"}}),
            "docs/1");
  EXPECT_EQ(LockFor("GET", "/docs/1", {{"Destination", "/docs/2"}}), "");
}

}  // namespace
}  // namespace holdfast::guard
