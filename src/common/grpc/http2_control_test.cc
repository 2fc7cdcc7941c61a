// tests/e2e/locks/http2_clients_test.py tests what clients see.
#include "common/grpc/http2_control.h"

#include <gtest/gtest.h>

namespace holdfast::rpc {
namespace {

TEST(Http2Control, TellsMethodsFromOtherPaths) {
  for (const char* path : {"/holdfast.v1.Locks/Acquire", "/grpc.health.v1.Health/Unknown"}) {
    EXPECT_TRUE(IsMethodPath(path)) << path;
  }
  for (const char* path : {"", "/", "*", "/readyz", "/favicon.ico", "/v1/allow", "/ui/main.js",
                           "/v1?a.b/c", "/apis/coordination.k8s.io/v1", "/a.b/c/d"}) {
    EXPECT_FALSE(IsMethodPath(path)) << path;
  }
}

}  // namespace
}  // namespace holdfast::rpc
