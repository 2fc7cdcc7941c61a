#include "dynamodb/server/content_coding.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include <zlib.h>

#include "common/base/text.h"

namespace holdfast::dynamodb_server {
namespace {

constexpr std::size_t kCompressedBytesMin = 4096;  // DynamoDB compresses only larger bodies.

// Like DynamoDB, this uses the first `q`, and treats values above 1 and non-numbers as 1.
double ParseQuality(std::string_view parameters) {
  while (!parameters.empty()) {
    const std::string_view parameter = Trim(CutAt(parameters, ';'));
    if (parameter.starts_with("q=")) {
      const std::string_view text = Trim(parameter.substr(2));
      double quality = 1;
      const char* end = text.data() + text.size();
      return std::from_chars(text.data(), end, quality).ptr == end ? std::min(quality, 1.0) : 1.0;
    }
  }
  return 1;
}

}  // namespace

Coding ChooseCoding(std::string_view accept_encoding, std::size_t body_bytes) {
  if (accept_encoding.empty() || body_bytes <= kCompressedBytesMin) {
    return Coding::kNone;
  }
  std::pair<double, Coding> best{0, Coding::kNone};
  const auto offer = [&best](double quality, Coding coding) {
    if (quality > best.first) {
      best = {quality, coding};
    }
  };
  double wildcard_quality = 0;  // applies to the codings that are not named
  bool named_gzip = false;
  bool named_deflate = false;
  while (!accept_encoding.empty()) {
    std::string_view parameters = CutAt(accept_encoding, ',');
    const std::string name = Lower(Trim(CutAt(parameters, ';')));
    const double quality = ParseQuality(parameters);
    if (name == "gzip") {
      named_gzip = true;
      offer(quality, Coding::kGzip);
    } else if (name == "deflate") {
      named_deflate = true;
      offer(quality, Coding::kDeflate);
    } else if (name == "*") {
      wildcard_quality = quality;
    }
  }
  offer(named_gzip ? 0 : wildcard_quality, Coding::kGzip);
  offer(named_deflate ? 0 : wildcard_quality, Coding::kDeflate);
  return best.second;
}

std::uint32_t Crc32(std::string_view bytes) {
  return static_cast<std::uint32_t>(
      crc32_z(0, reinterpret_cast<const Bytef*>(bytes.data()), bytes.size()));
}

}  // namespace holdfast::dynamodb_server
