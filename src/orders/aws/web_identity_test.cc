// Tests how the responses of STS are read.
#include "orders/aws/web_identity.h"

#include <gtest/gtest.h>

namespace holdfast::aws {
namespace {

fetch::Response MakeStsError(int status, const std::string& code, const std::string& message = "") {
  return {status, "<ErrorResponse><Error><Code>" + code + "</Code><Message>" + message +
                      "</Message></Error></ErrorResponse>"};
}

Result<Credentials> ParseWithToken(const fetch::Response& response) {
  return ParseStsResponse(
      response, {"file", "shop", "", {"r", "http://user:password@localhost:1", ""}}, "to+ken");
}

TEST(AwsWebIdentity, ReadsTheKeysOfAResponse) {
  const Credentials keys = ParseWithToken({200, R"(<?xml version="1.0"?>
    <AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
      <AssumeRoleWithWebIdentityResult><Credentials>
        <SessionToken>
          a&#43;b&amp;c
        </SessionToken>
        <SecretAccessKey><![CDATA[s<t]]></SecretAccessKey>
        <Expiration>1970-01-01T00:01:00Z</Expiration>
        <AccessKeyId>A</AccessKeyId>
      </Credentials></AssumeRoleWithWebIdentityResult>
    </AssumeRoleWithWebIdentityResponse>)"})
                               .value();
  EXPECT_EQ(keys.key_id, "A");
  EXPECT_EQ(keys.secret, "s<t");
  EXPECT_EQ(keys.token, "a+b&c");
  EXPECT_EQ(keys.expires, std::chrono::system_clock::from_time_t(60));
}

TEST(AwsWebIdentity, AnErrorNamesTheCauseAndNoSecret) {
  EXPECT_EQ(ParseWithToken(MakeStsError(400, "ValidationError", "&apos;to+ken&apos; or to%2Bken"))
                .error()
                .message,
            "no credentials for AWS: the web identity for the role shop: STS at localhost:1: "
            "HTTP 400 ValidationError: '[token]' or [token]");
  EXPECT_LT(
      ParseWithToken(MakeStsError(400, "Long", std::string(9000, 'x'))).error().message.size(),
      700U);
}

TEST(AwsWebIdentity, OtherBodiesAreNotQuoted) {
  std::string deep;
  while (deep.size() < 32000) {
    deep += "<a>";
  }
  for (const std::string& body :
       {std::string(), std::string("{\"secret\":1}"), std::string("<a>secret</a>"),
        std::string("<a>&#99999999999;"), deep}) {
    const Result<Credentials> found = ParseWithToken({200, body});
    ASSERT_FALSE(found.ok());
    EXPECT_TRUE(found.error().message.ends_with("HTTP 200, and the body is not a response of STS"));
  }
}

TEST(AwsWebIdentity, ThrottlingAndAnUnreachableProviderAreRetried) {
  for (const char* code :
       {"Throttling", "RequestThrottledException", "IDPCommunicationError", "RequestTimeout"}) {
    EXPECT_TRUE(IsRetryableStsFailure(MakeStsError(400, code))) << code;
    EXPECT_EQ(ParseWithToken(MakeStsError(400, code)).error().code, ErrorCode::kUnavailable);
  }
  for (const char* code : {"InvalidIdentityToken", "ExpiredTokenException", "AccessDenied"}) {
    EXPECT_FALSE(IsRetryableStsFailure(MakeStsError(400, code))) << code;
    EXPECT_EQ(ParseWithToken(MakeStsError(400, code)).error().code, ErrorCode::kUnauthenticated);
  }
  EXPECT_TRUE(IsRetryableStsFailure(MakeStsError(
      400, "InvalidIdentityToken", "Couldn't retrieve verification key from your provider")));
  EXPECT_TRUE(IsRetryableStsFailure({503, "<html>"}));
}

}  // namespace
}  // namespace holdfast::aws
