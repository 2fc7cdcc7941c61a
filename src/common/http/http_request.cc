#include "common/http/http_request.h"

#include <algorithm>
#include <cstdint>

#include <boost/asio/buffer.hpp>
#include <boost/beast/http/basic_parser.hpp>
#include <boost/beast/http/error.hpp>

namespace holdfast::httpd {
namespace {

namespace http = boost::beast::http;
using boost::beast::string_view;
using boost::system::error_code;

char Lower(char c) {
  return c >= 'A' && c <= 'Z' ? static_cast<char>(c + ('a' - 'A')) : c;
}

}  // namespace

std::string_view HttpRequest::Field(std::string_view name) const {
  const auto found = std::find_if(fields.begin(), fields.end(),
                                  [name](const auto& field) { return field.first == name; });
  return found == fields.end() ? std::string_view() : found->second;
}

// Beast's own request_parser keeps the fields in a structure that costs more than the parsing.
class RequestReader::Parser final : public http::basic_parser<true> {
 public:
  explicit Parser(std::size_t body_max) {
    eager(true);
    header_limit(kHeadMax);
    body_limit(body_max);
  }

  HttpRequest request;
  State state = State::kEmpty;
  bool expects = false;

 private:
  void on_request_impl(http::verb /*method*/, string_view method, string_view target,
                       int /*version*/, error_code& /*error*/) override {
    request.method.assign(method.data(), method.size());
    request.target.assign(target.data(), target.size());
    request.fields.reserve(16);
  }
  void on_response_impl(int /*status*/, string_view /*reason*/, int /*version*/,
                        error_code& /*error*/) override {}
  void on_field_impl(http::field field, string_view name, string_view value,
                     error_code& /*error*/) override {
    auto& [own_name, own_value] = request.fields.emplace_back();
    own_name.resize(name.size());
    std::transform(name.begin(), name.end(), own_name.begin(), Lower);
    own_value.assign(value.data(), value.size());
    expects = expects || (field == http::field::expect &&
                          boost::beast::iequals(value, string_view("100-continue")));
  }
  void on_header_impl(error_code& /*error*/) override {}
  void on_body_init_impl(const boost::optional<std::uint64_t>& bytes,
                         error_code& /*error*/) override {
    // Not more than has to come soon: the length is only a claim.
    constexpr std::uint64_t kReserveMax = std::uint64_t{1} << 20U;
    request.body.reserve(static_cast<std::size_t>(std::min(bytes.value_or(0), kReserveMax)));
  }
  std::size_t on_body_impl(string_view part, error_code& /*error*/) override {
    request.body.append(part.data(), part.size());
    return part.size();
  }
  void on_chunk_header_impl(std::uint64_t /*size*/, string_view /*extensions*/,
                            error_code& /*error*/) override {}
  std::size_t on_chunk_body_impl(std::uint64_t /*rest*/, string_view part,
                                 error_code& /*error*/) override {
    request.body.append(part.data(), part.size());
    return part.size();
  }
  void on_finish_impl(error_code& /*error*/) override {}
};

RequestReader::RequestReader(std::size_t body_max)
    : body_max_(body_max), parser_(std::make_unique<Parser>(body_max)) {}
RequestReader::~RequestReader() = default;

std::size_t RequestReader::Read(std::string_view bytes) {
  error_code error;
  const std::size_t used = parser_->put(boost::asio::buffer(bytes.data(), bytes.size()), error);
  if (error == http::error::body_limit) {
    parser_->state = State::kBodyTooBig;
  } else if (error && error != http::error::need_more) {
    parser_->state = State::kBad;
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

bool RequestReader::TakeExpectation() {
  return parser_->state == State::kInBody && std::exchange(parser_->expects, false);
}

HttpRequest RequestReader::Take() {
  parser_->request.keep_alive = parser_->keep_alive();
  HttpRequest request = std::move(parser_->request);
  parser_ = std::make_unique<Parser>(body_max_);
  return request;
}

}  // namespace holdfast::httpd
