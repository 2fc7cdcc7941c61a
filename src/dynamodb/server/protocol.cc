#include "dynamodb/server/protocol.h"

#include <cstdint>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "common/base/text.h"
#include "common/json/json.h"
#include "dynamodb/server/content_coding.h"

namespace holdfast::dynamodb_server {
namespace {

using dynamodb::ErrorReply;

constexpr std::string_view kTarget = "DynamoDB_20120810.";
constexpr std::string_view kJson = "application/json";
constexpr std::string_view kAmzJson = "application/x-amz-json-1.0";
// Of all that is stored here: whoever asks, it is one account.
constexpr std::string_view kAccount = "000000000000";

// 52 digits and capital letters. Only for logs: nobody has to be unable to guess it.
std::string NewRequestId() {
  thread_local std::mt19937_64 random{std::random_device{}()};
  std::string id(52, '0');
  std::uint64_t bits = 0;
  for (std::size_t i = 0; i < id.size(); ++i) {
    constexpr std::size_t kOfOneNumber = 12;
    bits = i % kOfOneNumber == 0 ? random() : bits >> 5U;
    id[i] = "0123456789ABCDEFGHIJKLMNOPQRSTUV"[bits & 31U];
  }
  return id;
}

std::string TypeOf(const http::HttpRequest& request) {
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

http::HttpResponse PlainAnswer(const http::HttpRequest& request, int status, std::string body) {
  http::HttpResponse answer;
  answer.status = status;
  answer.fields = CommonFields(request, body);
  answer.body = std::move(body);
  return answer;
}

// What a browser asks before it lets a page of another origin send a request.
http::HttpResponse Preflight(const http::HttpRequest& request) {
  http::HttpResponse answer = PlainAnswer(request, 200, "");
  answer.fields += "Access-Control-Max-Age: 172800\r\n";
  for (const auto& [asked, allowed] :
       {std::pair("access-control-request-headers", "Access-Control-Allow-Headers"),
        std::pair("access-control-request-method", "Access-Control-Allow-Methods")}) {
    if (const std::string_view value = request.Field(asked); !value.empty()) {
      answer.fields += fmt::format("{}: {}\r\n", allowed, value);
    }
  }
  return answer;
}

// Nothing if it is a request for an operation.
std::optional<http::HttpResponse> AnswerOthers(const http::HttpRequest& request) {
  if (request.method == "OPTIONS" && !request.Field("origin").empty()) {
    return Preflight(request);
  }
  if ((request.method == "GET" || request.method == "HEAD") && request.path() == "/") {
    return PlainAnswer(request, 200, fmt::format("healthy: {} ", request.Field("host")));
  }
  const std::string type = TypeOf(request);
  if (request.method != "POST" || (!request.body.empty() && type != kJson && type != kAmzJson)) {
    return PlainAnswer(request, 404, "<UnknownOperationException/>\n");
  }
  return std::nullopt;
}

}  // namespace

Received Receive(http::HttpRequest& request, Signatures& signatures, WallTime now) {
  if (std::optional<http::HttpResponse> answer = AnswerOthers(request)) {
    return std::move(*answer);
  }
  const std::optional<Coding> coding = CodingOf(request.Field("content-encoding"));
  const std::string_view target = request.Field("x-amz-target");
  const auto signer = signatures.Check(request, now);
  const auto* bad = std::get_if<BadSignature>(&signer);
  if (!target.starts_with(kTarget) || bad != nullptr) {
    // DynamoDB parses the body first.
    if (coding == Coding::kNone && !request.body.empty() &&
        !dynamodb::ParseJson(request.body).ok()) {
      return ErrorReply(400, "SerializationException", "");
    }
    return target.starts_with(kTarget) ? ErrorReply(400, bad->type, bad->message)
                                       : ErrorReply(400, "UnknownOperationException", "");
  }
  if (coding != Coding::kNone) {
    auto plain = coding.has_value()
                     ? Decompress(request.body, *coding, http::RequestReader::kBodyMax)
                     : std::nullopt;
    if (!plain.has_value()) {
      return ErrorReply(500, "InternalServerError", "The request body cannot be unpacked");
    }
    request.body = std::move(*plain);
  }
  return dynamodb::Call{.operation = std::string(target.substr(kTarget.size())),
                        .body = std::move(request.body),
                        .account = std::string(kAccount),
                        .region = std::get<Signer>(signer).region,
                        .host = std::string(request.Field("host"))};
}

http::HttpResponse AnswerOf(const http::HttpRequest& request, dynamodb::Reply& reply) {
  const Coding coding = ChooseCoding(request.Field("accept-encoding"), reply.body.size());
  if (coding != Coding::kNone) {
    reply.body = Compress(reply.body, coding);
  }
  http::HttpResponse answer = PlainAnswer(request, reply.status, std::move(reply.body));
  answer.fields +=
      fmt::format("Content-Type: {}\r\n", TypeOf(request) == kAmzJson ? kAmzJson : kJson);
  if (coding != Coding::kNone) {
    answer.fields += fmt::format("Content-Encoding: {}\r\n", NameOf(coding));
  }
  return answer;
}

}  // namespace holdfast::dynamodb_server
