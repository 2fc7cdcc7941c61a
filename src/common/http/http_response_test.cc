// Tests the serialization of responses.
#include "common/http/http_response.h"

#include <gtest/gtest.h>

namespace holdfast::http {
namespace {

TEST(HttpResponseTest, TheHeadHasTheLengthAndForbidsCaching) {
  HttpResponse response = JsonResponse("{}");
  response.AddField("Allow", "GET");
  EXPECT_EQ(SerializeHead(response, "today"),
            "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nCache-Control: no-store\r\n"
            "X-Content-Type-Options: nosniff\r\nAllow: GET\r\nContent-Length: 2\r\n"
            "Date: today\r\nConnection: keep-alive\r\n\r\n");
}

TEST(HttpResponseTest, TheHeadOfTheLastResponseSaysSo) {
  EXPECT_EQ(SerializeHead({.status = 404, .close = true}, "today"),
            "HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\nDate: today\r\n"
            "Connection: close\r\n\r\n");
}

TEST(HttpResponseTest, TheHeadOfAStreamHasNoLength) {
  EXPECT_EQ(SerializeHead({.body = "first"}, "today", Framing::kUntilClose),
            "HTTP/1.1 200 OK\r\nDate: today\r\nConnection: close\r\n\r\n");
}

TEST(HttpResponseTest, FieldsAreFoundByTheirWholeName) {
  HttpResponse response;
  response.AddField("RateLimit-Policy", "a");
  response.AddField("RateLimit", "b:c");
  EXPECT_EQ(response.Field("RateLimit"), "b:c");
  EXPECT_EQ(response.Field("Rate"), "");
}

TEST(HttpResponseTest, DatesAreRoundedDown) {
  EXPECT_EQ(HttpDate(WallTime(Seconds(784'111'777) + Millis(999))),
            "Sun, 06 Nov 1994 08:49:37 GMT");
}

}  // namespace
}  // namespace holdfast::http
