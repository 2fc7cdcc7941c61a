// Computes the fingerprint of a transaction by hashing a canonical form of its JSON.
#include "dynamodb/protocol/fingerprint.h"

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <utility>
#include <vector>

#include <openssl/sha.h>

#include "common/base/overloaded.h"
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

void Append(const Json& json, std::string& out);

// Normalizes the number in an "N" member, and sorts the sets "NS", "SS" and "BS".
void AppendMember(const JsonMember& member, std::string& out) {
  AppendPiece('m', member.name, out);
  const auto* text = member.value.As<std::string>();
  const auto* list = member.value.As<JsonArray>();
  if (text != nullptr && member.name == "N") {
    return AppendNumber(*text, out);
  }
  if (list == nullptr || (member.name != "NS" && member.name != "SS" && member.name != "BS")) {
    return Append(member.value, out);
  }
  std::vector<std::string> pieces;
  for (const Json& one : *list) {
    std::string& piece = pieces.emplace_back();
    const auto* number = one.As<std::string>();
    if (number != nullptr && member.name == "NS") {
      AppendNumber(*number, piece);
    } else {
      Append(one, piece);
    }
  }
  std::sort(pieces.begin(), pieces.end());
  for (const std::string& piece : pieces) {
    out += piece;
  }
}

void AppendObject(const JsonObject& object, std::string& out) {
  std::vector<const JsonMember*> members;
  members.reserve(object.members.size());
  for (const JsonMember& member : object.members) {
    if (member.value.As<std::nullptr_t>() == nullptr) {  // A null member counts as absent.
      members.push_back(&member);
    }
  }
  std::sort(members.begin(), members.end(),
            [](const JsonMember* a, const JsonMember* b) { return a->name < b->name; });
  out.push_back('{');
  for (const JsonMember* member : members) {
    AppendMember(*member, out);
  }
  out.push_back('}');
}

void Append(const Json& json, std::string& out) {
  std::visit(Overloaded{
                 [&out](std::nullptr_t) { out.push_back('0'); },
                 [&out](bool value) { out.push_back(value ? 't' : 'f'); },
                 [&out](const JsonNumber& number) { AppendPiece('#', number.text, out); },
                 [&out](const std::string& text) { AppendPiece('s', text, out); },
                 [&out](const JsonArray& array) {
                   out.push_back('[');
                   for (const Json& member : array) {
                     Append(member, out);
                   }
                   out.push_back(']');
                 },
                 [&out](const JsonObject& object) { AppendObject(object, out); },
             },
             json.data);
}

}  // namespace

std::string ComputeFingerprint(const Json& transact_items) {
  std::string bytes;
  Append(transact_items, bytes);
  std::string digest(SHA256_DIGEST_LENGTH, '\0');
  SHA256(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(),
         reinterpret_cast<unsigned char*>(digest.data()));
  return digest;
}

}  // namespace holdfast::dynamodb
