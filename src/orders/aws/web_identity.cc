// The request to STS, which is an unsigned form, and its response, which is XML.
#include "orders/aws/web_identity.h"

#include <algorithm>
#include <array>
#include <ctime>
#include <sstream>
#include <string_view>

#include <absl/strings/str_replace.h>
#include <boost/property_tree/xml_parser.hpp>
#include <fmt/core.h>

#include "common/base/errors.h"
#include "common/base/escape.h"
#include "common/base/text_file.h"
#include "orders/aws/retry.h"

namespace holdfast::aws {
namespace {

using Xml = boost::property_tree::ptree;

// A real response has a few kilobytes. The limit also bounds the recursion of the XML parser.
constexpr std::size_t kStsResponseBytesMax = std::size_t{32} << 10U;
constexpr std::size_t kStsErrorBytesMax = 500;
constexpr Duration kStsTimeout = Seconds(10);

// The AWS SDKs retry these error codes whatever the status is, and also those that contain
// "Throttl", such as Throttling and RequestThrottledException.
constexpr std::array<std::string_view, 7> kTransientCodes = {
    "IDPCommunicationError",   "PriorRequestNotComplete", "RequestLimitExceeded",
    "RequestTimeout",          "RequestTimeoutException", "SlowDown",
    "TooManyRequestsException"};

// Returns an empty tree if the text is not XML.
Xml ParseXml(const std::string& text) {
  Xml tree;
  std::istringstream stream(text);
  try {
    read_xml(stream, tree, boost::property_tree::xml_parser::trim_whitespace);
  } catch (const boost::property_tree::ptree_error&) {
    tree.clear();
  }
  return tree;
}

// Returns the text of the element at a path with dots, or an empty string.
std::string GetText(const Xml& tree, const std::string& path) {
  const auto element = tree.get_child_optional(path);
  return element.has_value() ? element->data() : "";
}

Result<std::string> ReadToken(const std::string& path) {
  const Result<std::string> text = ReadTextFile(path, kDocumentBytesMax);
  if (!text.ok()) {
    // Every JSON Web Token starts with these letters, and the usual error would print it.
    return path.starts_with("eyJ")
               ? IoError("the name of the token file is itself a token: set the path of a file")
               : text.error();
  }
  const std::vector<std::string> lines = TokensOf(*text);
  if (lines.size() != 1) {
    return IoError(fmt::format("the token file {} {}", path,
                               lines.empty() ? "is empty" : "has more than one line"));
  }
  return lines.front();
}

const std::string& GetDefaultSessionName() {
  static const std::string name = fmt::format("holdfast-orders-{}", std::time(nullptr));
  return name;
}

}  // namespace

std::string DescribeWebIdentity(const std::string& role_arn) {
  return "the web identity for the role " + role_arn;
}

bool IsRetryableStsFailure(const fetch::Response& response) {
  const Xml xml = ParseXml(response.body);
  const std::string code = GetText(xml, "ErrorResponse.Error.Code");
  if (code == "InvalidIdentityToken") {
    // STS also has this code for a token that it could not check, because the identity provider
    // did not send its keys in time.
    return GetText(xml, "ErrorResponse.Error.Message").find("retrieve verification key") !=
           std::string::npos;
  }
  return IsTransient(response) || code.find("Throttl") != std::string::npos ||
         std::find(kTransientCodes.begin(), kTransientCodes.end(), code) != kTransientCodes.end();
}

Result<Credentials> ParseStsResponse(const fetch::Response& response, const WebIdentity& identity,
                                     const std::string& token) {
  const std::string source = DescribeWebIdentity(identity.role_arn);
  const Xml xml = ParseXml(response.body);
  const auto member = [&xml](const std::string& name) {
    return GetText(
        xml,
        "AssumeRoleWithWebIdentityResponse.AssumeRoleWithWebIdentityResult.Credentials." + name);
  };
  if (response.status == 200 && !member("Expiration").empty()) {
    return ValidateCredentials(
        {member("AccessKeyId"), member("SecretAccessKey"), member("SessionToken"), {}, source},
        member("Expiration"));
  }
  std::string cause = DescribeFailure(response);
  if (const std::string code = GetText(xml, "ErrorResponse.Error.Code"); !code.empty()) {
    cause += fmt::format(" {}: {}", code, GetText(xml, "ErrorResponse.Error.Message"));
    // A validation error quotes the value that it refuses.
    absl::StrReplaceAll({{token, "[token]"}, {fetch::PercentEncode(token), "[token]"}}, &cause);
  } else if (response.status != 0) {
    cause += ", and the body is not a response of STS";
  }
  return NoCredentialsError(
      fmt::format("{}: STS at {}: {}", source,
                  fetch::ParseTarget(identity.sts.endpoint, "endpoint").value().host,
                  EscapeLine(cause.substr(0, kStsErrorBytesMax))),
      IsRetryableStsFailure(response));
}

Result<Credentials> LoadFromWebIdentity(const WebIdentity& identity, const std::stop_token& stop) {
  const Result<std::string> token = ReadToken(identity.token_file);
  if (!token.ok()) {
    return NoCredentialsError(DescribeWebIdentity(identity.role_arn) + ": " +
                              token.error().message);
  }
  const fetch::Request request{
      .method = "POST",
      .url = identity.sts.endpoint,
      .fields = {"Content-Type: application/x-www-form-urlencoded; charset=utf-8"},
      .body = fmt::format(
          "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn={}&RoleSessionName={}"
          "&WebIdentityToken={}",
          fetch::PercentEncode(identity.role_arn),
          fetch::PercentEncode(FirstNonEmpty({identity.session_name, GetDefaultSessionName()})),
          fetch::PercentEncode(*token)),
      .timeout = kStsTimeout,
      .max_response_bytes = kStsResponseBytesMax,
      .trust = {.ca = identity.sts.ca_bundle}};
  const RetryPolicy policy{.attempts_max = identity.attempts_max,
                           .exponential = true,
                           .is_retryable = IsRetryableStsFailure};
  return ParseStsResponse(FetchWithRetries(request, policy, stop), identity, *token);
}

}  // namespace holdfast::aws
