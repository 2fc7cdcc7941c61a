// Parses requests with Beast's basic_parser, and queries into JSON.
#include "common/http/http_request.h"

#include <algorithm>
#include <cstdint>
#include <map>

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <boost/asio/buffer.hpp>
#include <boost/beast/http/basic_parser.hpp>
#include <boost/beast/http/error.hpp>
#include <boost/version.hpp>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/percent_decode.h"
#include "common/base/text.h"
#include "common/base/utf8.h"
#include "common/json/writer.h"

namespace holdfast::http {
namespace {

namespace beast = boost::beast;
using boost::system::error_code;

// Decodes a name or a value of a query, in which + stands for a space.
PercentDecoded DecodeQueryPart(std::string_view part) {
  std::string encoded(part);
  std::replace(encoded.begin(), encoded.end(), '+', ' ');
  return PercentDecode(encoded);
}

// An idle connection must not keep the memory of a large request.
bool IsWorthKeeping(const HttpRequest& spare) {
  constexpr std::size_t kKeptBytesMax = 4096;
  return spare.MemoryBytes() <= kKeptBytesMax;
}

}  // namespace

bool IsJson(std::string_view content_type) {
  const std::string_view type = Trim(CutAt(content_type, ';'));
  return absl::EqualsIgnoreCase({type.data(), type.size()}, "application/json");
}

Result<std::string> QueryToJson(std::string_view target) {
  std::map<std::string, std::string> parameters;
  for (CutAt(target, '?'); !target.empty();) {
    std::string_view parameter = CutAt(target, '&');
    const PercentDecoded name = DecodeQueryPart(CutAt(parameter, '='));
    const PercentDecoded value = DecodeQueryPart(parameter);
    if (!name.well_formed || !value.well_formed) {
      return InvalidArgument("query", "% and two hexadecimal digits",
                             "the query has an invalid percent-escape");
    }
    if (!parameters.emplace(name.text, value.text).second) {
      return InvalidArgument(name.text, "once", "the parameter " + name.text + " is given twice");
    }
  }
  json::JsonWriter out;
  out.BeginObject();
  for (const auto& [name, value] : parameters) {
    out.Name(name);
    out.String(value);
  }
  out.EndObject();
  std::string text = out.Take();
  if (!IsUtf8(text)) {
    return InvalidArgument("query", "UTF-8", "the query is not UTF-8");
  }
  return text;
}

Error HeadTooLargeError(std::size_t max_bytes) {
  return InvalidArgument("header", std::to_string(max_bytes) + " bytes", "the header is too long");
}

Error BodyTooLargeError(std::size_t max_bytes) {
  return InvalidArgument("body", std::to_string(max_bytes) + " bytes", "the body is too long");
}

Error BodyRefusedError() {
  return UnavailableError("the credentials were not valid yet when the request began; retry it");
}

std::string_view HttpRequest::Field(std::string_view name) const {
  const auto found = std::find_if(fields.begin(), fields.end(),
                                  [name](const auto& field) { return field.first == name; });
  return found == fields.end() ? std::string_view() : found->second;
}

std::size_t HttpRequest::MemoryBytes() const {
  std::size_t bytes = method.capacity() + target.capacity() + body.capacity() +
                      fields.capacity() * sizeof(fields.front());
  for (const auto& [name, value] : fields) {
    bytes += name.capacity() + value.capacity();
  }
  return bytes;
}

// Fills an HttpRequest directly. Beast's own request_parser stores the fields in a structure that
// costs more than the parsing does.
class RequestReader::Parser final : public beast::http::basic_parser<true> {
 public:
  Parser(std::size_t max_head_bytes, std::size_t max_body_bytes, HttpRequest&& spare = {})
      : request(std::move(spare)), max_field_bytes_(max_head_bytes) {
    request.target.clear();
    request.body.clear();
    eager(true);
    header_limit(static_cast<std::uint32_t>(max_head_bytes));
    body_limit(max_body_bytes);
  }

  HttpRequest request;
  State state = State::kEmpty;
  error_code last_error;
  bool expects_continue = false;

 private:
  void on_request_impl(beast::http::verb /*method*/, beast::string_view method,
                       beast::string_view target, int /*version*/, error_code& /*error*/) override {
    request.method.assign(method.data(), method.size());
    request.target.assign(target.data(), target.size());
    request.fields.reserve(16);
  }
  void on_response_impl(int /*status*/, beast::string_view /*reason*/, int /*version*/,
                        error_code& /*error*/) override {}
  void on_field_impl(beast::http::field field, beast::string_view name, beast::string_view value,
                     error_code& error) override {
    // Beast applies its limit to each call, so it misses a head that arrives field by field.
    field_bytes_ += name.size() + value.size() + std::string_view(":\r\n").size();
    if (field_bytes_ > max_field_bytes_) {
      error = beast::http::error::header_limit;
      return;
    }
    if (is_header_done()) {  // A trailer must not pass for a header that a proxy has checked.
      return;
    }
    if (++field_count_ > request.fields.size()) {
      request.fields.emplace_back();
    }
    auto& [own_name, own_value] = request.fields[field_count_ - 1];
    own_name.resize(name.size());
    std::transform(name.begin(), name.end(), own_name.begin(), absl::ascii_tolower);
    own_value.assign(value.data(), value.size());
    if (field == beast::http::field::expect && beast::iequals(value, "100-continue")) {
      expects_continue = true;
    }
  }
#if BOOST_VERSION >= 109000
  void on_trailer_field_impl(beast::http::field field, beast::string_view name,
                             beast::string_view value, error_code& error) override {
    on_field_impl(field, name, value, error);
  }
#endif
  void on_header_impl(error_code& /*error*/) override {
    request.fields.resize(field_count_);
  }
  void on_body_init_impl(const boost::optional<std::uint64_t>& bytes,
                         error_code& /*error*/) override {
    // The length is only the client's claim, so it must not decide how much is allocated.
    constexpr std::uint64_t kReserveMax = std::uint64_t{1} << 20U;
    request.body.reserve(static_cast<std::size_t>(std::min(bytes.value_or(0), kReserveMax)));
  }
  std::size_t on_body_impl(beast::string_view part, error_code& /*error*/) override {
    request.body.append(part.data(), part.size());
    return part.size();
  }
  void on_chunk_header_impl(std::uint64_t /*size*/, beast::string_view /*extensions*/,
                            error_code& /*error*/) override {}
  std::size_t on_chunk_body_impl(std::uint64_t /*rest*/, beast::string_view part,
                                 error_code& /*error*/) override {
    request.body.append(part.data(), part.size());
    return part.size();
  }
  void on_finish_impl(error_code& /*error*/) override {}

  const std::size_t max_field_bytes_;
  std::size_t field_bytes_ = 0;
  // Until the head is complete, `request.fields` may have more entries, from an earlier one.
  std::size_t field_count_ = 0;
};

RequestReader::RequestReader(std::size_t max_head_bytes, std::size_t max_body_bytes)
    : max_head_bytes_(max_head_bytes),
      max_body_bytes_(max_body_bytes),
      parser_(std::make_unique<Parser>(max_head_bytes, max_body_bytes)) {}
RequestReader::~RequestReader() = default;

std::size_t RequestReader::Read(std::string_view bytes) {
  HF_CHECK(parser_->state < State::kDone, "the reader is not in a final state");
  error_code& error = parser_->last_error;
  const std::size_t used = parser_->put(boost::asio::buffer(bytes.data(), bytes.size()), error);
  if (error && error != beast::http::error::need_more) {
    parser_->state = error == beast::http::error::body_limit     ? State::kBodyTooLarge
                     : error == beast::http::error::header_limit ? State::kHeadTooLarge
                                                                 : State::kMalformed;
  } else if (parser_->is_done()) {
    parser_->state = State::kDone;
  } else if (parser_->is_header_done()) {
    parser_->state = State::kInBody;
  } else if (!bytes.empty()) {
    parser_->state = State::kInHead;
  }
  return used;
}

RequestReader::State RequestReader::state() const {
  return parser_->state;
}

std::string_view RequestReader::target() const {
  return parser_->request.target;
}

const HttpRequest& RequestReader::partial() const {
  return parser_->request;
}

bool RequestReader::TakeExpectContinue() {
  return parser_->state == State::kInBody && std::exchange(parser_->expects_continue, false);
}

HttpRequest RequestReader::Take(HttpRequest&& spare) {
  const bool is_complete = parser_->state == State::kDone;
  HF_CHECK(is_complete || parser_->state == State::kInBody, "the head is complete");
  parser_->request.keep_alive = is_complete && parser_->keep_alive();
  parser_->request.is_body_refused = !is_complete;
  if (!is_complete) {
    std::string().swap(parser_->request.body);
  }
  HttpRequest request = std::move(parser_->request);
  parser_ = std::make_unique<Parser>(max_head_bytes_, max_body_bytes_,
                                     IsWorthKeeping(spare) ? std::move(spare) : HttpRequest());
  return request;
}

Error RequestReader::ParseError() const {
  HF_CHECK(parser_->state > State::kDone, "the request could not be read");
  if (parser_->state == State::kHeadTooLarge) {
    return HeadTooLargeError(max_head_bytes_);
  }
  if (parser_->state == State::kBodyTooLarge) {
    return BodyTooLargeError(max_body_bytes_);
  }
  return InvalidArgument("request", "HTTP/1.1", "not HTTP/1.1: " + parser_->last_error.message());
}

}  // namespace holdfast::http
