#include "dynamodb/server/protocol.h"

#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "dynamodb/server/content_coding.h"

namespace holdfast::dynamodb_server {
namespace {

using testing::HasSubstr;
using testing::MatchesRegex;
using testing::Not;

http::HttpRequest HttpRequestOf(std::string body = "{}") {
  return {.method = "POST",
          .target = "/",
          .fields = {{"host", "localhost:8000"},
                     {"content-type", "application/x-amz-json-1.0"},
                     {"x-amz-target", "DynamoDB_20120810.PutItem"},
                     {"x-amz-date", "20261222T110000Z"},
                     {"authorization",
                      "AWS4-HMAC-SHA256 Credential=a/20261222/eu-west-1/dynamodb/aws4_request, "
                      "SignedHeaders=host, Signature=b"}},
          .body = std::move(body)};
}

http::HttpRequest With(http::HttpRequest request, const std::string& name,
                       const std::string& value) {
  std::erase_if(request.fields, [&](const auto& field) { return field.first == name; });
  if (!value.empty()) {
    request.fields.emplace_back(name, value);
  }
  return request;
}

Received ReceiveIt(http::HttpRequest request) {
  Signatures anybody({});
  return Receive(request, anybody, WallTime{});
}

// "STATUS TYPE" of an error, "STATUS BODY" of a plain answer.
std::string Refusal(http::HttpRequest request) {
  const Received received = ReceiveIt(std::move(request));
  if (const auto* answer = std::get_if<http::HttpResponse>(&received)) {
    return std::to_string(answer->status) + " " + answer->body;
  }
  const auto* reply = std::get_if<dynamodb::Reply>(&received);
  return reply == nullptr ? "a call" : std::to_string(reply->status) + " " + reply->error;
}

TEST(Protocol, ARequestBecomesACall) {
  const Received received = ReceiveIt(HttpRequestOf(R"({"TableName":"t"})"));
  const auto* call = std::get_if<dynamodb::Call>(&received);
  ASSERT_NE(call, nullptr);
  EXPECT_EQ(call->operation, "PutItem");
  EXPECT_EQ(call->body, R"({"TableName":"t"})");
  EXPECT_EQ(call->region, "eu-west-1");
  EXPECT_EQ(call->account, "000000000000");
}

TEST(Protocol, WhatIsWrongIsToldInTheOrderOfDynamoDb) {
  const std::string no_page = "404 <UnknownOperationException/>\n";
  const http::HttpRequest good = HttpRequestOf();
  http::HttpRequest put = good;
  put.method = "PUT";
  http::HttpRequest get = good;
  get.method = "GET";
  get.target = "/abc";
  const std::vector<std::pair<http::HttpRequest, std::string>> cases = {
      {put, no_page},
      {get, no_page},
      {With(good, "content-type", ""), no_page},
      {With(good, "content-type", "application/x-amz-json-1.1"), no_page},
      {With(good, "content-type", "application/jsonp"), no_page},
      {With(good, "content-type", " application/json ; charset=x"), "a call"},
      {With(With(HttpRequestOf(""), "content-type", ""), "x-amz-target", ""),
       "400 UnknownOperationException"},
      {With(good, "x-amz-target", "DynamoDB_2011.PutItem"), "400 UnknownOperationException"},
      {With(HttpRequestOf("hi"), "x-amz-target", ""), "400 SerializationException"},
      {With(HttpRequestOf("hi"), "authorization", ""), "400 SerializationException"},
      {With(good, "authorization", ""), "400 MissingAuthenticationTokenException"},
      {With(good, "authorization", "AWS4-"), "400 IncompleteSignatureException"},
      {With(good, "content-encoding", "garbage"), "500 InternalServerError"},
      {With(good, "content-encoding", "gzip"), "500 InternalServerError"},
  };
  for (const auto& [request, expected] : cases) {
    EXPECT_EQ(Refusal(request), expected);
  }
}

TEST(Protocol, BodiesMayBePacked) {
  const std::string body = R"({"TableName":"t"})";
  for (const Coding coding : {Coding::kGzip, Coding::kDeflate}) {
    const Received received =
        ReceiveIt(With(HttpRequestOf(Compress(body, coding)), "content-encoding", NameOf(coding)));
    const auto* call = std::get_if<dynamodb::Call>(&received);
    ASSERT_NE(call, nullptr);
    EXPECT_EQ(call->body, body);
  }
  const std::string bomb =
      Compress(std::string(http::RequestReader::kBodyMax + 1, ' '), Coding::kGzip);
  EXPECT_EQ(Refusal(With(HttpRequestOf(bomb), "content-encoding", "gzip")),
            "500 InternalServerError");
}

TEST(Protocol, TellsThatItIsHealthy) {
  http::HttpRequest request = HttpRequestOf("");
  request.method = "GET";
  EXPECT_EQ(Refusal(request), "200 healthy: localhost:8000 ");
}

TEST(Protocol, PagesOfAllOriginsMayAsk) {
  http::HttpRequest request = With(HttpRequestOf(), "origin", "http://example.com");
  dynamodb::Reply reply;
  EXPECT_THAT(AnswerOf(request, reply).fields, HasSubstr("Access-Control-Allow-Origin: *\r\n"));
  EXPECT_THAT(AnswerOf(HttpRequestOf(), reply).fields, Not(HasSubstr("Access-Control")));
  request.method = "OPTIONS";
  request = With(With(request, "access-control-request-method", "POST"),
                 "access-control-request-headers", "a, b");
  const Received received = ReceiveIt(request);
  const auto* answer = std::get_if<http::HttpResponse>(&received);
  ASSERT_NE(answer, nullptr);
  EXPECT_EQ(answer->status, 200);
  EXPECT_THAT(answer->fields, HasSubstr("Access-Control-Allow-Methods: POST\r\n"));
  EXPECT_THAT(answer->fields, HasSubstr("Access-Control-Allow-Headers: a, b\r\n"));
  EXPECT_THAT(answer->fields, HasSubstr("Access-Control-Max-Age: 172800\r\n"));
}

TEST(Protocol, AnswersHaveTheChecksumOfWhatIsSent) {
  dynamodb::Reply reply;
  reply.body = "{}";
  const http::HttpResponse small =
      AnswerOf(With(HttpRequestOf(), "accept-encoding", "gzip"), reply);
  EXPECT_EQ(small.body, "{}");
  EXPECT_THAT(small.fields, MatchesRegex("x-amzn-RequestId: [0-9A-Z]{52}\r\n"
                                         "x-amz-crc32: 2745614147\r\n"
                                         "Content-Type: application/x-amz-json-1.0\r\n"));
  reply.body = std::string(5000, 'x');
  const http::HttpResponse big = AnswerOf(With(HttpRequestOf(), "accept-encoding", "gzip"), reply);
  EXPECT_EQ(Decompress(big.body, Coding::kGzip, 5000), std::string(5000, 'x'));
  EXPECT_THAT(big.fields, HasSubstr("Content-Encoding: gzip\r\n"));
  EXPECT_THAT(big.fields, HasSubstr("x-amz-crc32: " + std::to_string(Crc32(big.body)) + "\r\n"));
}

}  // namespace
}  // namespace holdfast::dynamodb_server
