// Decodes HTTP requests into API requests, and encodes API responses as HTTP.
#include "dynamodb/server/protocol.h"

#include <cstdint>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "common/base/text.h"
#include "common/json/reader/scanner.h"
#include "dynamodb/server/content_coding.h"

namespace holdfast::dynamodb_server {
namespace {

using dynamodb::ErrorResponse;

constexpr std::string_view kTarget = "DynamoDB_20120810.";
constexpr std::string_view kStreamsTarget = "DynamoDBStreams_20120810.";
constexpr std::string_view kJson = "application/json";
constexpr std::string_view kAmzJson = "application/x-amz-json-1.0";
// All callers and all data belong to this one account.
constexpr std::string_view kAccount = "000000000000";

// Returns 52 digits and capital letters. The id is only for logs, so it need not be unpredictable.
std::string NewRequestId() {
  thread_local std::mt19937_64 random{std::random_device{}()};
  std::string id(52, '0');
  std::uint64_t bits = 0;
  for (std::size_t i = 0; i < id.size(); ++i) {
    constexpr std::size_t kDigitsPerDraw = 12;
    bits = i % kDigitsPerDraw == 0 ? random() : bits >> 5U;
    id[i] = "0123456789ABCDEFGHIJKLMNOPQRSTUV"[bits & 31U];
  }
  return id;
}

std::string ContentType(const http::HttpRequest& request) {
  std::string_view value = request.Field("content-type");
  return Lower(Trim(CutAt(value, ';')));
}

std::string CommonFields(const http::HttpRequest& request, std::string_view body) {
  std::string fields =
      fmt::format("x-amzn-RequestId: {}\r\nx-amz-crc32: {}\r\n", NewRequestId(), Crc32(body));
  if (!request.Field("origin").empty()) {
    fields +=
        "Access-Control-Allow-Origin: *\r\n"
        "Access-Control-Expose-Headers: "
        "x-amzn-RequestId,x-amzn-ErrorType,x-amzn-ErrorMessage,Date\r\n";
  }
  return fields;
}

http::HttpResponse PlainResponse(const http::HttpRequest& request, int status, std::string body) {
  http::HttpResponse http_response;
  http_response.status = status;
  http_response.fields = CommonFields(request, body);
  http_response.body = std::move(body);
  return http_response;
}

// Responds to a CORS preflight request.
http::HttpResponse Preflight(const http::HttpRequest& request) {
  http::HttpResponse http_response = PlainResponse(request, 200, "");
  http_response.fields += "Access-Control-Max-Age: 172800\r\n";
  for (const auto& [requested, allowed] :
       {std::pair("access-control-request-headers", "Access-Control-Allow-Headers"),
        std::pair("access-control-request-method", "Access-Control-Allow-Methods")}) {
    if (const std::string_view value = request.Field(requested); !value.empty()) {
      http_response.fields += fmt::format("{}: {}\r\n", allowed, value);
    }
  }
  return http_response;
}

// Handles preflights, health checks and malformed requests. Returns nullopt for an API request.
std::optional<http::HttpResponse> HandleNonApiRequest(const http::HttpRequest& request) {
  if (request.method == "OPTIONS" && !request.Field("origin").empty()) {
    return Preflight(request);
  }
  if ((request.method == "GET" || request.method == "HEAD") && request.path() == "/") {
    return PlainResponse(request, 200, fmt::format("healthy: {} ", request.Field("host")));
  }
  const std::string type = ContentType(request);
  if (request.method != "POST" || (!request.body.empty() && type != kJson && type != kAmzJson)) {
    return PlainResponse(request, 404, "<UnknownOperationException/>\n");
  }
  return std::nullopt;
}

}  // namespace

DecodedRequest DecodeRequest(http::HttpRequest& request, SignatureVerifier& signatures,
                             WallTime now) {
  if (std::optional<http::HttpResponse> http_response = HandleNonApiRequest(request)) {
    return std::move(*http_response);
  }
  const std::optional<Coding> coding = http::ParseCoding(request.Field("content-encoding"));
  const std::string_view target = request.Field("x-amz-target");
  const bool is_streams_api = target.starts_with(kStreamsTarget);
  const std::string_view api = is_streams_api ? kStreamsTarget : kTarget;
  const auto signer = signatures.Check(request, now);
  const auto* error = std::get_if<SignatureError>(&signer);
  if (!target.starts_with(api) || error != nullptr) {
    // DynamoDB reports an unparsable body before these errors.
    if (coding == Coding::kNone && !request.body.empty() && !json::CheckJson(request.body).ok()) {
      return ErrorResponse(400, "SerializationException", "");
    }
    return target.starts_with(api) ? ErrorResponse(400, error->type, error->message)
                                   : ErrorResponse(400, "UnknownOperationException", "");
  }
  if (coding != Coding::kNone) {
    auto plain = coding.has_value()
                     ? Decompress(request.body, *coding, http::RequestReader::kBodyMax)
                     : http::DecompressError::kCorrupt;
    if (const auto* failure = std::get_if<http::DecompressError>(&plain)) {
      if (*failure == http::DecompressError::kTooLarge) {
        return PlainResponse(request, 413, "");  // An uncompressed body gets the same response.
      }
      // DynamoDB also responds with 500 to a corrupt body and to an unknown coding.
      return ErrorResponse(500, "InternalServerError", "The request body cannot be unpacked");
    }
    request.body = std::get<std::string>(std::move(plain));
  }
  return dynamodb::ApiRequest{.operation = std::string(target.substr(api.size())),
                              .body = std::move(request.body),
                              .account = std::string(kAccount),
                              .region = std::get<Signer>(signer).region,
                              .host = std::string(request.Field("host")),
                              .is_streams_api = is_streams_api};
}

http::HttpResponse ToHttpResponse(const http::HttpRequest& request,
                                  dynamodb::ApiResponse& response) {
  const Coding coding = ChooseCoding(request.Field("accept-encoding"), response.body.size());
  if (coding != Coding::kNone) {
    response.body = Compress(response.body, coding);
  }
  http::HttpResponse http_response =
      PlainResponse(request, response.status, std::move(response.body));
  http_response.fields +=
      fmt::format("Content-Type: {}\r\n", ContentType(request) == kAmzJson ? kAmzJson : kJson);
  if (coding != Coding::kNone) {
    http_response.fields += fmt::format("Content-Encoding: {}\r\n", CodingName(coding));
  }
  return http_response;
}

}  // namespace holdfast::dynamodb_server
