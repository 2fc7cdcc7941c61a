// Computes the fingerprint of a transaction by hashing a canonical form of its JSON.
#include "dynamodb/protocol/fingerprint.h"

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <memory>
#include <utility>
#include <vector>

#include <absl/strings/escaping.h>
#include <openssl/evp.h>
#include <openssl/sha.h>

#include "common/base/check.h"
#include "common/base/overloaded.h"
#include "dynamodb/protocol/value_json.h"
#include "dynamodb/values/decimal.h"

namespace holdfast::dynamodb {
namespace {

// Each piece is prefixed with its kind and length, so that different requests give different bytes.
void AppendPiece(char kind, std::string_view bytes, std::string& out) {
  const auto size = static_cast<std::uint32_t>(bytes.size());
  char head[1 + sizeof size] = {kind};
  std::memcpy(head + 1, &size, sizeof size);
  out.append(head, sizeof head);
  out.append(bytes);
}

void AppendNumber(const std::string& text, std::string& out) {
  const auto number = values::Decimal::Parse(text);
  const auto* decimal = std::get_if<values::Decimal>(&number);
  AppendPiece('n', decimal == nullptr ? text : decimal->ToString(), out);
}

// Hashes the canonical form in portions, because it can be ten times as large as the request.
class Hasher {
 public:
  Hasher() {
    const bool started =
        context_ != nullptr && EVP_DigestInit_ex(context_.get(), EVP_sha256(), nullptr) == 1;
    HF_CHECK(started, "SHA-256 is available");
  }

  // Returns the buffer to which the caller appends the next bytes.
  std::string& buffer() {
    constexpr std::size_t kPortionBytes = 65'536;
    if (buffer_.size() > kPortionBytes) {
      Flush();
    }
    return buffer_;
  }

  std::string Finish() {
    Flush();
    std::string digest(SHA256_DIGEST_LENGTH, '\0');
    EVP_DigestFinal_ex(context_.get(), reinterpret_cast<unsigned char*>(digest.data()), nullptr);
    return digest;
  }

 private:
  void Flush() {
    EVP_DigestUpdate(context_.get(), buffer_.data(), buffer_.size());
    buffer_.clear();
  }

  std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> context_{EVP_MD_CTX_new(),
                                                                   EVP_MD_CTX_free};
  std::string buffer_;
};

void AppendSorted(std::vector<std::string> pieces, Hasher& out) {
  std::sort(pieces.begin(), pieces.end());
  for (const std::string& piece : pieces) {
    out.buffer() += piece;
  }
}

// ---- Decoded values. They give the same bytes as their JSON does.

void AppendItem(const values::Map& item, Hasher& out);

void AppendValue(const values::Value& value, Hasher& out) {
  const auto text = [](const std::string& one, std::string& to) { AppendPiece('s', one, to); };
  const auto number = [](const values::Decimal& one, std::string& to) {
    AppendPiece('n', one.ToString(), to);
  };
  const auto binary = [](const std::string& one, std::string& to) {
    AppendPiece('s', absl::Base64Escape(one), to);
  };
  const auto set = [&out](const auto& members, auto append) {
    std::vector<std::string> pieces(members.size());
    for (std::size_t i = 0; i < members.size(); ++i) {
      append(members[i], pieces[i]);
    }
    AppendSorted(std::move(pieces), out);
  };
  out.buffer().push_back('{');
  AppendPiece('m', values::TypeName(value.type()), out.buffer());
  std::visit(Overloaded{
                 [&](const std::string& data) { text(data, out.buffer()); },
                 [&](const values::Decimal& data) { number(data, out.buffer()); },
                 [&](const values::Binary& data) { binary(data.bytes, out.buffer()); },
                 [&](bool data) { out.buffer().push_back(data ? 't' : 'f'); },
                 [&](values::Null) { out.buffer().push_back('t'); },
                 [&](const values::Map& data) { AppendItem(data, out); },
                 [&](const values::List& data) {
                   out.buffer().push_back('[');
                   for (const values::Value& member : data) {
                     AppendValue(member, out);
                   }
                   out.buffer().push_back(']');
                 },
                 [&](const values::StringSet& data) { set(data.members, text); },
                 [&](const values::NumberSet& data) { set(data.members, number); },
                 [&](const values::BinarySet& data) { set(data.members, binary); },
             },
             value.data);
  out.buffer().push_back('}');
}

void AppendItem(const values::Map& item, Hasher& out) {
  out.buffer().push_back('{');
  for (const values::Attribute& attribute : item) {
    AppendPiece('m', attribute.name, out.buffer());
    AppendValue(attribute.value, out);
  }
  out.buffer().push_back('}');
}

// Appends an item, a key or ExpressionAttributeValues that ParseRequest has left as text.
void AppendUnparsed(const JsonObject& object, Hasher& out) {
  if (const Result<values::Map> item = PlaceholderValuesFromJson(object, MessageStyle::kOlder);
      item.ok()) {
    return AppendItem(*item, out);
  }
  // Only an item can have more attributes than a request has placeholders.
  if (const Result<values::Map> item =
          ItemFromJson(object, MessageStyle::kOlder, values::kItemBytesMax);
      item.ok()) {
    return AppendItem(*item, out);
  }
  AppendPiece('u', object.unparsed, out.buffer());
}

// ---- JSON.

void Append(const Json& json, Hasher& out);

// Normalizes the number in an "N" member, and sorts the sets "NS", "SS" and "BS".
void AppendMember(const JsonMember& member, Hasher& out) {
  AppendPiece('m', member.name, out.buffer());
  const auto* text = member.value.As<std::string>();
  const auto* list = member.value.As<JsonArray>();
  if (text != nullptr && member.name == "N") {
    return AppendNumber(*text, out.buffer());
  }
  const auto is_text = [](const Json& one) { return one.As<std::string>() != nullptr; };
  if (list == nullptr || (member.name != "NS" && member.name != "SS" && member.name != "BS") ||
      !std::all_of(list->begin(), list->end(), is_text)) {
    return Append(member.value, out);
  }
  std::vector<std::string> pieces;
  for (const Json& one : *list) {
    if (member.name == "NS") {
      AppendNumber(*one.As<std::string>(), pieces.emplace_back());
    } else {
      AppendPiece('s', *one.As<std::string>(), pieces.emplace_back());
    }
  }
  AppendSorted(std::move(pieces), out);
}

void AppendObject(const JsonObject& object, Hasher& out) {
  if (!object.unparsed.empty()) {
    return AppendUnparsed(object, out);
  }
  std::vector<const JsonMember*> members;
  members.reserve(object.members.size());
  for (const JsonMember& member : object.members) {
    if (member.value.As<std::nullptr_t>() == nullptr) {  // A null member counts as absent.
      members.push_back(&member);
    }
  }
  std::sort(members.begin(), members.end(),
            [](const JsonMember* a, const JsonMember* b) { return a->name < b->name; });
  out.buffer().push_back('{');
  for (const JsonMember* member : members) {
    AppendMember(*member, out);
  }
  out.buffer().push_back('}');
}

void Append(const Json& json, Hasher& out) {
  std::visit(Overloaded{
                 [&out](std::nullptr_t) { out.buffer().push_back('0'); },
                 [&out](bool value) { out.buffer().push_back(value ? 't' : 'f'); },
                 [&out](const JsonNumber& number) { AppendPiece('#', number.text, out.buffer()); },
                 [&out](const std::string& text) { AppendPiece('s', text, out.buffer()); },
                 [&out](const JsonArray& array) {
                   out.buffer().push_back('[');
                   for (const Json& member : array) {
                     Append(member, out);
                   }
                   out.buffer().push_back(']');
                 },
                 [&out](const JsonObject& object) { AppendObject(object, out); },
             },
             json.data);
}

}  // namespace

std::string ComputeFingerprint(const Json& transact_items) {
  Hasher hasher;
  Append(transact_items, hasher);
  return hasher.Finish();
}

}  // namespace holdfast::dynamodb
