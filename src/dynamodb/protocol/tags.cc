// Implements TagResource, UntagResource and ListTagsOfResource.
#include "dynamodb/protocol/tags.h"

#include <algorithm>
#include <set>
#include <string_view>

#include "dynamodb/protocol/table_operations.h"
#include "dynamodb/protocol/table_schema.h"

namespace holdfast::dynamodb {
namespace {

constexpr std::size_t kTagsMax = 50;
constexpr std::size_t kKeyMax = 128;
constexpr std::size_t kValueMax = 256;
// Marks a member that was not sent. It cannot be mistaken for a valid key or value.
constexpr std::string_view kAbsent = "\n";

std::string ShowTagText(const std::string& text) {
  return text == kAbsent ? "null" : text;
}

// Tags may contain letters, digits, non-ASCII characters, spaces and a few punctuation marks.
bool IsTagCharacter(char c) {
  constexpr std::string_view kSigns = " _.:/=+-@";
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
         static_cast<unsigned char>(c) >= 0x80U || kSigns.find(c) != std::string_view::npos;
}

bool IsTagText(std::string_view text, std::size_t length_max) {
  return CharacterCount(text) <= length_max &&
         std::all_of(text.begin(), text.end(), IsTagCharacter);
}

struct TagRequest {
  std::string arn;
  std::string table;  // empty if the ARN does not name a table
};

TagRequest ReadResource(const MemberReader& request) {
  request.Require({"ResourceArn"});
  TagRequest read{.arn = request.String("ResourceArn").value_or(""), .table = {}};
  // An ARN with a second slash names a resource of a table, such as an index, which has no tags.
  if (read.arn.find('/') == read.arn.rfind('/')) {
    read.table = TableNameFromArn(read.arn).value_or("");
  }
  return read;
}

items::Outcome<items::Table> FindTagged(const Context& context, const TagRequest& request,
                                        decltype(&FindCommittedTable) find) {
  if (!request.arn.starts_with("arn:")) {
    return MakeFailure(
        "One or more parameter values were invalid: ARNs must start with "
        "'arn:': " +
        request.arn);
  }
  if (request.table.empty()) {
    return MakeFailure("Invalid TableArn: Invalid ResourceArn provided as input " + request.arn);
  }
  items::Outcome<items::Table> found = find(context, request.table);
  if (auto* failure = std::get_if<items::Failure>(&found);
      failure != nullptr && failure->code == items::FailureCode::kNotFound) {
    failure->message = "Requested resource not found: ResourcArn: " + request.arn + " not found";
  }
  return found;
}

void RemoveTag(Tags& tags, const std::string& key) {
  tags.erase(std::remove_if(tags.begin(), tags.end(),
                            [&key](const auto& tag) { return tag.first == key; }),
             tags.end());
}

ApiResponse SaveTags(const Context& context, const std::string& table, Tags&& tags) {
  if (tags.size() > kTagsMax) {
    return ValidationResponse(
        "Number of Tags exceed the current limit for the provided ResourceArn");
  }
  items::TableChange change;
  change.table = table;
  change.tags = std::move(tags);
  const items::Outcome<items::Table> changed = context.store.ChangeTable(change, context.now);
  if (const auto* failure = std::get_if<items::Failure>(&changed)) {
    return FailureResponse(*failure);
  }
  ApiResponse response;  // The body is empty, as in DynamoDB.
  response.table = table;
  return response;
}

}  // namespace

Tags ReadTags(const MemberReader& request) {
  Tags tags;
  for (const MemberReader& member : request.Objects("Tags").value_or(std::vector<MemberReader>())) {
    tags.emplace_back(member.String("Key").value_or(std::string(kAbsent)),
                      member.String("Value").value_or(std::string(kAbsent)));
  }
  return tags;
}

std::optional<items::Failure> CheckTags(const Tags& tags) {
  std::set<std::string_view> keys;
  for (const auto& [key, value] : tags) {
    if (key.empty() || !IsTagText(key, kKeyMax)) {
      return MakeFailure("The Tag Key provided is invalid, Key: " + ShowTagText(key));
    }
    if (!IsTagText(value, kValueMax)) {
      return MakeFailure("The Tag Value provided is invalid, Value: " + ShowTagText(value));
    }
    if (key.starts_with("aws:")) {
      return MakeFailure("Tag Key cannot be prefixed with aws:, Key: " + key);
    }
    if (!keys.insert(key).second) {
      return MakeFailure("Duplicate Tag Keys provided as input: Duplicate Tag Key found " + key);
    }
  }
  if (tags.size() > kTagsMax) {
    return MakeFailure("Number of Tags exceed the current limit for the provided ResourceArn");
  }
  return std::nullopt;
}

ApiResponse TagResource(const Context& context, const JsonObject& json) {
  RequestErrors errors;
  const MemberReader members(json, {}, errors);
  const TagRequest request = ReadResource(members);
  members.Require({"Tags"});
  const Tags added = ReadTags(members);
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return *std::move(rejection);
  }
  if (added.empty()) {
    return ValidationResponse("Atleast one Tag needs to be provided as Input.");
  }
  if (const std::optional<items::Failure> failure = CheckTags(added)) {
    return FailureResponse(*failure);
  }
  items::Outcome<items::Table> found = FindTagged(context, request, FindUncommittedTable);
  if (const auto* failure = std::get_if<items::Failure>(&found)) {
    return FailureResponse(*failure);
  }
  Tags tags = std::get<items::Table>(std::move(found)).tags;
  for (const auto& tag : added) {
    RemoveTag(tags, tag.first);
    tags.push_back(tag);
  }
  return SaveTags(context, request.table, std::move(tags));
}

ApiResponse UntagResource(const Context& context, const JsonObject& json) {
  RequestErrors errors;
  const MemberReader members(json, {}, errors);
  const TagRequest request = ReadResource(members);
  members.Require({"TagKeys"});
  const std::vector<std::string> keys =
      members.Strings("TagKeys").value_or(std::vector<std::string>());
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return *std::move(rejection);
  }
  if (keys.empty()) {
    return ValidationResponse("Atleast one Tag Key needs to be provided as Input.");
  }
  items::Outcome<items::Table> found = FindTagged(context, request, FindUncommittedTable);
  if (const auto* failure = std::get_if<items::Failure>(&found)) {
    return FailureResponse(*failure);
  }
  Tags tags = std::get<items::Table>(std::move(found)).tags;
  for (const std::string& key : keys) {
    RemoveTag(tags, key);
  }
  return SaveTags(context, request.table, std::move(tags));
}

ApiResponse ListTagsOfResource(const Context& context, const JsonObject& json) {
  RequestErrors errors;
  const TagRequest request = ReadResource(MemberReader(json, {}, errors));
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return *std::move(rejection);
  }
  const items::Outcome<items::Table> found = FindTagged(context, request, FindCommittedTable);
  if (const auto* failure = std::get_if<items::Failure>(&found)) {
    return FailureResponse(*failure);
  }
  JsonWriter out;
  out.BeginObject();
  out.Name("Tags");
  out.BeginArray();
  for (const auto& [key, value] : std::get<items::Table>(found).tags) {
    out.BeginObject();
    out.Name("Key");
    out.String(key);
    out.Name("Value");
    out.String(value);
    out.EndObject();
  }
  out.EndArray();
  out.EndObject();
  return OkResponse(std::move(out));
}

}  // namespace holdfast::dynamodb
