#include "tools/load/wires.h"

#include <charconv>
#include <cstdint>

#include <endian.h>

namespace holdfast::bench {
namespace {

constexpr std::size_t kHeadBytes = 5;  // The type of a message, and its length.
constexpr char kError = 'E';
constexpr char kReady = 'Z';

template <typename Number>
std::string Bytes(Number big_endian) {
  return std::string(reinterpret_cast<const char*>(&big_endian), sizeof big_endian);
}
std::string Int16(std::size_t value) {
  return Bytes(htobe16(static_cast<std::uint16_t>(value)));
}
std::string Int32(std::size_t value) {
  return Bytes(htobe32(static_cast<std::uint32_t>(value)));
}

std::string Framed(char type, const std::string& content) {
  return type + Int32(content.size() + sizeof(std::uint32_t)) + content;
}

}  // namespace

std::optional<Answer> TakeHttpResponse(std::string_view& in) {
  constexpr std::string_view kHeadEnd = "\r\n\r\n";
  // This matches "Content-Length" and "content-length".
  constexpr std::string_view kLength = "ength: ";
  const std::size_t head_end = in.find(kHeadEnd);
  if (head_end == std::string_view::npos) {
    return std::nullopt;
  }
  const std::string_view head = in.substr(0, head_end);
  std::size_t length = 0;
  if (const std::size_t at = head.find(kLength); at != std::string_view::npos) {
    std::from_chars(head.data() + at + kLength.size(), head.data() + head.size(), length);
  }
  const std::size_t body = head_end + kHeadEnd.size();
  if (in.size() - body < length) {
    return std::nullopt;
  }
  const Answer answer{head.starts_with("HTTP/1.1 200") || head.starts_with("HTTP/1.1 201"),
                      in.substr(body, length)};
  in.remove_prefix(body + length);
  return answer;
}

std::optional<Answer> TakePostgresResponse(std::string_view& in) {
  Answer answer{.good = true, .text = {}};
  for (std::size_t at = 0; in.size() - at >= kHeadBytes;) {
    std::uint32_t length = 0;
    in.copy(reinterpret_cast<char*>(&length), sizeof length, at + 1);
    length = be32toh(length);
    if (in.size() - at < length + 1) {
      return std::nullopt;
    }
    if (in[at] == kError) {
      answer = {.good = false, .text = in.substr(at + kHeadBytes, length - sizeof length)};
    }
    const char type = in[at];
    at += length + 1;
    if (type == kReady) {
      in.remove_prefix(at);
      return answer;
    }
  }
  return std::nullopt;
}

std::string BindAndExecute(std::string_view statement,
                           const std::vector<std::string_view>& parameters) {
  const std::string unnamed(1, '\0');
  std::string bind = unnamed + std::string(statement) + '\0' + Int16(0) + Int16(parameters.size());
  for (const std::string_view parameter : parameters) {
    bind.append(Int32(parameter.size())).append(parameter);
  }
  return Framed('B', bind + Int16(0)) + Framed('E', unnamed + Int32(0));
}

}  // namespace holdfast::bench
