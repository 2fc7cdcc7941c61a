// Tests the decoding of requests and the encoding of responses.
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

DecodedRequest Decode(http::HttpRequest request) {
  SignatureVerifier anybody({});
  return DecodeRequest(request, anybody, WallTime{});
}

// Returns "STATUS TYPE" for an API error, and "STATUS BODY" for a plain HTTP response.
std::string DescribeRejection(http::HttpRequest request) {
  const DecodedRequest decoded = Decode(std::move(request));
  if (const auto* http_response = std::get_if<http::HttpResponse>(&decoded)) {
    return std::to_string(http_response->status) + " " + http_response->body;
  }
  const auto* response = std::get_if<dynamodb::ApiResponse>(&decoded);
  return response == nullptr ? "a call" : std::to_string(response->status) + " " + response->error;
}

TEST(Protocol, DecodesAnApiRequest) {
  const DecodedRequest decoded = Decode(HttpRequestOf(R"({"TableName":"t"})"));
  const auto* api_request = std::get_if<dynamodb::ApiRequest>(&decoded);
  ASSERT_NE(api_request, nullptr);
  EXPECT_EQ(api_request->operation, "PutItem");
  EXPECT_EQ(api_request->body, R"({"TableName":"t"})");
  EXPECT_EQ(api_request->region, "eu-west-1");
  EXPECT_EQ(api_request->account, "000000000000");
}

TEST(Protocol, ReportsErrorsInTheOrderOfDynamoDb) {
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
    EXPECT_EQ(DescribeRejection(request), expected);
  }
}

TEST(Protocol, DecompressesBodies) {
  const std::string body = R"({"TableName":"t"})";
  for (const Coding coding : {Coding::kGzip, Coding::kDeflate}) {
    const DecodedRequest decoded =
        Decode(With(HttpRequestOf(Compress(body, coding)), "content-encoding", CodingName(coding)));
    const auto* api_request = std::get_if<dynamodb::ApiRequest>(&decoded);
    ASSERT_NE(api_request, nullptr);
    EXPECT_EQ(api_request->body, body);
  }
  const std::string bomb =
      Compress(std::string(http::RequestReader::kBodyMax + 1, ' '), Coding::kGzip);
  EXPECT_EQ(DescribeRejection(With(HttpRequestOf(bomb), "content-encoding", "gzip")), "413 ");
}

TEST(Protocol, RespondsToHealthChecks) {
  http::HttpRequest request = HttpRequestOf("");
  request.method = "GET";
  EXPECT_EQ(DescribeRejection(request), "200 healthy: localhost:8000 ");
}

TEST(Protocol, AllowsCrossOriginRequests) {
  http::HttpRequest request = With(HttpRequestOf(), "origin", "http://example.com");
  dynamodb::ApiResponse response;
  EXPECT_THAT(ToHttpResponse(request, response).fields,
              HasSubstr("Access-Control-Allow-Origin: *\r\n"));
  EXPECT_THAT(ToHttpResponse(HttpRequestOf(), response).fields, Not(HasSubstr("Access-Control")));
  request.method = "OPTIONS";
  request = With(With(request, "access-control-request-method", "POST"),
                 "access-control-request-headers", "a, b");
  const DecodedRequest decoded = Decode(request);
  const auto* http_response = std::get_if<http::HttpResponse>(&decoded);
  ASSERT_NE(http_response, nullptr);
  EXPECT_EQ(http_response->status, 200);
  EXPECT_THAT(http_response->fields, HasSubstr("Access-Control-Allow-Methods: POST\r\n"));
  EXPECT_THAT(http_response->fields, HasSubstr("Access-Control-Allow-Headers: a, b\r\n"));
  EXPECT_THAT(http_response->fields, HasSubstr("Access-Control-Max-Age: 172800\r\n"));
}

TEST(Protocol, ChecksumCoversTheSentBody) {
  dynamodb::ApiResponse response;
  response.body = "{}";
  const http::HttpResponse small =
      ToHttpResponse(With(HttpRequestOf(), "accept-encoding", "gzip"), response);
  EXPECT_EQ(small.body, "{}");
  EXPECT_THAT(small.fields, MatchesRegex("x-amzn-RequestId: [0-9A-Z]{52}\r\n"
                                         "x-amz-crc32: 2745614147\r\n"
                                         "Content-Type: application/x-amz-json-1.0\r\n"));
  response.body = std::string(5000, 'x');
  const http::HttpResponse big =
      ToHttpResponse(With(HttpRequestOf(), "accept-encoding", "gzip"), response);
  EXPECT_EQ(std::get<std::string>(Decompress(big.body, Coding::kGzip, 5000)),
            std::string(5000, 'x'));
  EXPECT_THAT(big.fields, HasSubstr("Content-Encoding: gzip\r\n"));
  EXPECT_THAT(big.fields, HasSubstr("x-amz-crc32: " + std::to_string(Crc32(big.body)) + "\r\n"));
}

}  // namespace
}  // namespace holdfast::dynamodb_server
