// Implements MessageParser on Beast's basic_parser.
#include "guard/message_parser.h"

#include <array>

#include <boost/beast/http/basic_parser.hpp>
#include <boost/beast/http/rfc7230.hpp>
#include <boost/version.hpp>

namespace holdfast::guard {
namespace {

namespace http = boost::beast::http;
using boost::beast::iequals;

constexpr std::uint32_t kHeadBytesMax = 32 << 10;

template <bool kRequest>
class BeastParser final : public MessageParser, http::basic_parser<kRequest> {
 public:
  explicit BeastParser(bool skips_body) {
    this->header_limit(kHeadBytesMax);
    this->body_limit(UINT64_MAX);
    this->skip(skips_body);
  }

  bool Parse(std::string& in) override {
    if (in.empty() || done()) {
      return true;
    }
    const bool had_head = has_head();
    this->eager(had_head);
    BeastError error;
    const std::size_t consumed = this->put(boost::asio::buffer(in), error);
    in.erase(0, consumed);
    head_bytes_ += had_head ? 0 : consumed;
    if (!had_head && has_head()) {
      head.keep_alive = this->keep_alive();
      head.has_body = !done();
      if (const auto length = this->content_length()) {
        head.length = *length;
      }
      const std::string coding = head.Field("Transfer-Encoding");
      return !error && head_bytes_ <= kHeadBytesMax &&
             (coding.empty() || iequals(coding, "chunked"));
    }
    return !error || (error == http::error::need_more &&
                      in.size() + (had_head ? 0 : head_bytes_) <= kHeadBytesMax);
  }
  bool ParseEndOfStream() override {
    BeastError error;
    if (has_head()) {
      this->put_eof(error);
    }
    return done();
  }
  bool has_head() const override { return this->is_header_done(); }
  bool done() const override { return this->is_done(); }

 private:
  using Text = boost::beast::string_view;
  using BeastError = boost::beast::error_code;

  void on_request_impl(http::verb /*known*/, Text method, Text target, int version,
                       BeastError& /*error*/) override {
    head.method = method;
    head.target = target;
    head.is_http_1_1 = version == 11;
  }
  void on_response_impl(int status, Text reason, int /*version*/, BeastError& /*error*/) override {
    head.status = status;
    head.reason = reason;
  }
  void on_field_impl(http::field /*known*/, Text name, Text value, BeastError& /*error*/) override {
    if (!has_head()) {  // Trailers are dropped.
      head.fields.emplace_back(name, value);
    }
  }
  std::size_t on_body_impl(Text piece, BeastError& /*error*/) override {
    body.append(piece.data(), piece.size());
    return piece.size();
  }
  std::size_t on_chunk_body_impl(std::uint64_t /*left*/, Text piece, BeastError& error) override {
    return on_body_impl(piece, error);
  }
#if BOOST_VERSION >= 109000
  void on_trailer_field_impl(http::field /*known*/, Text /*name*/, Text /*value*/,
                             BeastError& /*error*/) override {}
#endif
  void on_header_impl(BeastError& /*error*/) override {}
  void on_body_init_impl(const boost::optional<std::uint64_t>& /*length*/,
                         BeastError& /*error*/) override {}
  void on_chunk_header_impl(std::uint64_t /*size*/, Text /*extensions*/,
                            BeastError& /*error*/) override {}
  void on_finish_impl(BeastError& /*error*/) override {}

  std::size_t head_bytes_ = 0;
};

}  // namespace

std::unique_ptr<MessageParser> MessageParser::Create(Type type) {
  if (type == Type::kRequest) {
    return std::make_unique<BeastParser<true>>(false);
  }
  return std::make_unique<BeastParser<false>>(type == Type::kResponseToHead);
}

std::string MessageHead::Field(std::string_view name) const {
  std::string all;
  for (const auto& [key, value] : fields) {
    if (iequals(key, name)) {
      all.append(all.empty() ? "" : "\n").append(value);
    }
  }
  return all;
}

void MessageHead::AppendFields(bool chunked, std::string& out) const {
  static constexpr std::array<std::string_view, 9> kHopByHopFields = {
      "Connection", "Keep-Alive",        "Proxy-Connection", "TE", "Trailer", "Upgrade",
      "Expect",     "Transfer-Encoding", "Content-Length"};
  const std::string connection = Field("Connection").substr(0, 256);
  for (const auto& field : fields) {
    if (std::none_of(kHopByHopFields.begin(), kHopByHopFields.end(),
                     [&](std::string_view name) { return iequals(field.first, name); }) &&
        !http::token_list(connection).exists(field.first)) {
      out.append(field.first).append(": ").append(field.second).append("\r\n");
    }
  }
  if (chunked) {
    out += "Transfer-Encoding: chunked\r\n";
  } else if (length.has_value()) {
    out.append("Content-Length: ").append(std::to_string(*length)).append("\r\n");
  }
}

}  // namespace holdfast::guard
