// Tests the verification of request signatures.
#include "dynamodb/server/signature.h"

#include <chrono>
#include <string>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace holdfast::dynamodb_server {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

// The credentials of the signature examples that AWS publishes.
const AccessKey kKey{"AKIDEXAMPLE", "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY"};

WallTime At(std::chrono::sys_days day, std::chrono::seconds time) {
  return WallTime((day + time).time_since_epoch());
}

// The request below was signed by botocore at this time. One header value contains two spaces.
const WallTime kNow =
    At(std::chrono::year(2026) / std::chrono::December / 22, std::chrono::hours(11));
http::HttpRequest SignedPut() {
  return {.method = "POST",
          .target = "/",
          .fields = {{"host", "127.0.0.1:8000"},
                     {"content-type", "application/x-amz-json-1.0"},
                     {"x-amz-target", "DynamoDB_20120810.PutItem"},
                     {"x-note", "two   blanks"},
                     {"x-amz-date", "20261222T110000Z"},
                     {"user-agent", "not signed"},
                     {"authorization",
                      "AWS4-HMAC-SHA256 "
                      "Credential=AKIDEXAMPLE/20261222/eu-west-1/dynamodb/aws4_request, "
                      "SignedHeaders=content-type;host;x-amz-date;x-amz-target;x-note, Signature="
                      "7fed5e2499ea24580ef8dbcbcdafc84565e02d552ad7e35c875ea93826268faf"}},
          .body = R"({"TableName":"orders","Item":{"p":{"S":"a"}}})"};
}

std::string& FieldOf(http::HttpRequest& request, std::string_view name) {
  for (auto& [field, value] : request.fields) {
    if (field == name) {
      return value;
    }
  }
  return request.fields.emplace_back(name, "").second;
}

void Replace(std::string& text, std::string_view from, std::string_view to) {
  const std::size_t at = text.find(from);
  ASSERT_NE(at, std::string::npos) << from;
  text.replace(at, from.size(), to);
}

// Returns "REGION" for a valid signature, and otherwise "TYPE: MESSAGE".
std::string Check(const http::HttpRequest& request, SignatureVerifier signatures,
                  WallTime now = kNow) {
  const auto checked = signatures.Check(request, now);
  if (const auto* bad = std::get_if<SignatureError>(&checked)) {
    return bad->type + ": " + bad->message;
  }
  return std::get<Signer>(checked).region;
}

TEST(Signature, AcceptsThePublishedExample) {
  http::HttpRequest request{
      .method = "GET",
      .target = "/",
      .fields = {{"host", "example.amazonaws.com"},
                 {"x-amz-date", "20150830T123600Z"},
                 {"authorization",
                  "AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/20150830/us-east-1/service/aws4_request,"
                  " SignedHeaders=host;x-amz-date, Signature="
                  "5fa00fa31553b73ebf1942676e86291e8372ff2a2260956d9b8aae1d763fbf31"}},
      .body = {}};
  const WallTime now = At(std::chrono::year(2015) / std::chrono::August / 30,
                          std::chrono::hours(12) + std::chrono::minutes(36));
  EXPECT_EQ(Check(request, SignatureVerifier({kKey}, "service"), now), "us-east-1");
}

TEST(Signature, CoversHeadersAndBody) {
  EXPECT_EQ(Check(SignedPut(), SignatureVerifier({{"other", "x"}, kKey})), "eu-west-1");
  http::HttpRequest other_body = SignedPut();
  other_body.body += " ";
  EXPECT_THAT(
      Check(other_body, SignatureVerifier({kKey})),
      StartsWith("InvalidSignatureException: The request signature we calculated does not"));
  http::HttpRequest other_header = SignedPut();
  FieldOf(other_header, "x-amz-target") = "DynamoDB_20120810.DeleteItem";
  EXPECT_THAT(Check(other_header, SignatureVerifier({kKey})),
              StartsWith("InvalidSignatureException"));
  http::HttpRequest not_signed = SignedPut();
  FieldOf(not_signed, "user-agent") = "another";
  EXPECT_EQ(Check(not_signed, SignatureVerifier({kKey})), "eu-west-1");
  EXPECT_THAT(Check(SignedPut(), SignatureVerifier({{kKey.id, "wrong"}})),
              StartsWith("InvalidSignatureException"));
}

TEST(Signature, AcceptsCommasWithoutSpaces) {
  http::HttpRequest request = SignedPut();
  std::string& authorization = FieldOf(request, "authorization");
  Replace(authorization, ", Signed", ",Signed");
  Replace(authorization, ", Signature", ",Signature");
  EXPECT_EQ(Check(request, SignatureVerifier({kKey})), "eu-west-1");
}

TEST(Signature, IsValidForFiveMinutes) {
  const SignatureVerifier signatures({kKey});
  EXPECT_EQ(Check(SignedPut(), signatures, kNow + std::chrono::minutes(5)), "eu-west-1");
  EXPECT_EQ(Check(SignedPut(), signatures, kNow - std::chrono::minutes(5)), "eu-west-1");
  EXPECT_EQ(Check(SignedPut(), signatures, kNow + std::chrono::seconds(301)),
            "InvalidSignatureException: Signature expired: 20261222T110000Z is now earlier than "
            "20261222T110001Z (20261222T110501Z - 5 min.)");
  EXPECT_THAT(Check(SignedPut(), signatures, kNow - std::chrono::seconds(301)),
              HasSubstr("Signature not yet current: 20261222T110000Z is still later than"));
}

TEST(Signature, ErrorsMatchDynamoDb) {
  struct Case {
    std::string from;  // the text to replace in the Authorization header
    std::string to;
    std::string expected;
  };
  const std::vector<Case> cases = {
      {"AKIDEXAMPLE/", "AKIDOTHER/",
       "UnrecognizedClientException: The security token included in the request is invalid."},
      {"/20261222/", "/20261221/",
       "InvalidSignatureException: Date in Credential scope does not match YYYYMMDD"},
      {"/dynamodb/", "/s3/",
       "InvalidSignatureException: Credential should be scoped to correct service: 'dynamodb'."},
      {"/aws4_request", "/x",
       "InvalidSignatureException: Credential should be scoped with a valid terminator"},
      {"/aws4_request", "", "IncompleteSignatureException: Credential must have exactly 5"},
      {"host;", "", "InvalidSignatureException: 'Host' must be a 'SignedHeader'"},
      {"SHA256", "SHA25", "IncompleteSignatureException: Unsupported AWS 'algorithm'"},
      {"AWS4-HMAC", "Basic", "MissingAuthenticationTokenException: Request is missing"},
      {"Signature=", "Sign=",
       "IncompleteSignatureException: Authorization header requires 'Signature' parameter. "
       "Authorization=AWS4-HMAC-SHA256"},
  };
  for (const Case& each : cases) {
    http::HttpRequest request = SignedPut();
    Replace(FieldOf(request, "authorization"), each.from, each.to);
    EXPECT_THAT(Check(request, SignatureVerifier({kKey})), StartsWith(each.expected));
  }
  http::HttpRequest bad_date = SignedPut();
  FieldOf(bad_date, "x-amz-date") = "today";
  EXPECT_THAT(Check(bad_date, SignatureVerifier({kKey})), HasSubstr("Got 'today'"));
}

TEST(Signature, WithoutKeysRequiresButDoesNotVerifyCredentials) {
  http::HttpRequest request = SignedPut();
  request.body = "other";
  EXPECT_EQ(Check(request, SignatureVerifier({})), "eu-west-1");
  Replace(FieldOf(request, "authorization"), "eu-west-1", "Ha\"Ha");
  EXPECT_EQ(Check(request, SignatureVerifier({})), "local");
  FieldOf(request, "authorization") = "AWS4-";
  FieldOf(request, "x-amz-date") = "";
  EXPECT_EQ(Check(request, SignatureVerifier({})),
            "IncompleteSignatureException: Authorization header requires 'Credential' parameter. "
            "Authorization header requires 'Signature' parameter. "
            "Authorization header requires 'SignedHeaders' parameter. "
            "Authorization header requires existence of either a 'X-Amz-Date' or a 'Date' header. "
            "Authorization=AWS4-");
  FieldOf(request, "authorization") = "";
  EXPECT_EQ(Check(request, SignatureVerifier({})),
            "MissingAuthenticationTokenException: Request is missing Authentication Token");
}

TEST(Signature, MayBeInTheQueryString) {
  http::HttpRequest request = SignedPut();
  request.target =
      "/?X-Amz-Algorithm=a&X-Amz-Credential=b%2F2%2Fus-west-2%2Fdynamodb%2Faws4_request"
      "&X-Amz-Signature=c&X-Amz-Date=d&X-Amz-SignedHeaders=e";
  EXPECT_THAT(Check(request, SignatureVerifier({})),
              StartsWith("InvalidSignatureException: Found both"));
  FieldOf(request, "authorization") = "";
  EXPECT_EQ(Check(request, SignatureVerifier({})), "us-west-2");
  EXPECT_THAT(Check(request, SignatureVerifier({kKey})), StartsWith("InvalidSignatureException"));
  request.target = "/?X-Amz-Algorithm=a&X-Amz-Credential=b&X-Amz-Signature=c&X-Amz-Date=d";
  EXPECT_EQ(Check(request, SignatureVerifier({})),
            "IncompleteSignatureException: AWS query-string parameters must include "
            "'X-Amz-SignedHeaders'. Re-examine the query-string parameters.");
}

TEST(Signature, ParsesAccessKeys) {
  const auto key = ParseAccessKey("id:se:cret");
  ASSERT_TRUE(key.ok());
  EXPECT_EQ(key->secret, "se:cret");
  for (const char* invalid : {"", "id", ":secret", "id:"}) {
    EXPECT_FALSE(ParseAccessKey(invalid).ok()) << invalid;
  }
  EXPECT_TRUE(SignatureVerifier({kKey}).IsSecret(kKey.secret));
  EXPECT_FALSE(SignatureVerifier({kKey}).IsSecret(kKey.id));
}

}  // namespace
}  // namespace holdfast::dynamodb_server
