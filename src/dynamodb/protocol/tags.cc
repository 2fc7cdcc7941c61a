#include "dynamodb/protocol/tags.h"

#include <algorithm>

#include "dynamodb/protocol/table_operations.h"
#include "dynamodb/protocol/table_schema.h"

namespace holdfast::dynamodb {
namespace {

constexpr std::size_t kTagsMax = 50;
constexpr std::size_t kKeyMax = 128;
constexpr std::size_t kValueMax = 256;
// Stands for a member that was not sent, and is no valid text either.
constexpr std::string_view kAbsent = "\n";

std::string ShowTagText(const std::string& text) {
  return text == kAbsent ? "null" : text;
}

// Letters of any script, digits and blanks are allowed, and of the signs of ASCII these.
bool IsOfTag(char c) {
  constexpr std::string_view kSigns = " _.:/=+-@";
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
         static_cast<unsigned char>(c) >= 0x80U || kSigns.find(c) != std::string_view::npos;
}

bool IsTagText(std::string_view text, std::size_t length_max) {
  return CharacterCount(text) <= length_max && std::all_of(text.begin(), text.end(), IsOfTag);
}

struct TagRequest {
  std::string arn;
  std::string table;  // empty: the ARN is of no table
};

TagRequest ReadResource(const Members& request) {
  request.Need({"ResourceArn"});
  TagRequest read{.arn = request.Text("ResourceArn").value_or(""), .table = {}};
  // What belongs to a table has no tags of its own.
  if (read.arn.find('/') == read.arn.rfind('/')) {
    read.table = TableOfArn(read.arn).value_or("");
  }
  return read;
}

items::Answer<items::Table> FindTagged(const Context& context, const TagRequest& request,
                                       decltype(&FindTable) find) {
  if (!request.arn.starts_with("arn:")) {
    return Refuse(
        "One or more parameter values were invalid: ARNs must start with "
        "'arn:': " +
        request.arn);
  }
  if (request.table.empty()) {
    return Refuse("Invalid TableArn: Invalid ResourceArn provided as input " + request.arn);
  }
  items::Answer<items::Table> found = find(context, request.table);
  if (auto* refused = std::get_if<items::Refused>(&found);
      refused != nullptr && refused->why == items::Refusal::kNotFound) {
    refused->message = "Requested resource not found: ResourcArn: " + request.arn + " not found";
  }
  return found;
}

void RemoveTag(Tags& tags, const std::string& key) {
  tags.erase(std::remove_if(tags.begin(), tags.end(),
                            [&key](const auto& tag) { return tag.first == key; }),
             tags.end());
}

Reply KeepTags(const Context& context, const std::string& table, Tags&& tags) {
  if (tags.size() > kTagsMax) {
    return ValidationReply("Number of Tags exceed the current limit for the provided ResourceArn");
  }
  items::TableChange change;
  change.table = table;
  change.tags = std::move(tags);
  const items::Answer<items::Table> changed = context.store.ChangeTable(change);
  if (const auto* refused = std::get_if<items::Refused>(&changed)) {
    return RefusalReply(*refused);
  }
  Reply reply;  // with an empty body, as DynamoDB has it
  reply.table = table;
  return reply;
}

}  // namespace

Tags ReadTags(const Members& request) {
  Tags tags;
  for (const Members& member : request.Objects("Tags").value_or(std::vector<Members>())) {
    tags.emplace_back(member.Text("Key").value_or(std::string(kAbsent)),
                      member.Text("Value").value_or(std::string(kAbsent)));
  }
  return tags;
}

std::optional<items::Refused> CheckTags(const Tags& tags) {
  for (auto tag = tags.begin(); tag != tags.end(); ++tag) {
    const auto& [key, value] = *tag;
    if (key.empty() || !IsTagText(key, kKeyMax)) {
      return Refuse("The Tag Key provided is invalid, Key: " + ShowTagText(key));
    }
    if (!IsTagText(value, kValueMax)) {
      return Refuse("The Tag Value provided is invalid, Value: " + ShowTagText(value));
    }
    if (key.starts_with("aws:")) {
      return Refuse("Tag Key cannot be prefixed with aws:, Key: " + key);
    }
    if (std::any_of(tags.begin(), tag, [&k = key](const auto& one) { return one.first == k; })) {
      return Refuse("Duplicate Tag Keys provided as input: Duplicate Tag Key found " + key);
    }
  }
  if (tags.size() > kTagsMax) {
    return Refuse("Number of Tags exceed the current limit for the provided ResourceArn");
  }
  return std::nullopt;
}

Reply TagResource(const Context& context, const JsonObject& json) {
  RequestFaults faults;
  const Members members(json, {}, faults);
  const TagRequest request = ReadResource(members);
  members.Need({"Tags"});
  const Tags added = ReadTags(members);
  if (std::optional<Reply> refusal = faults.Refusal()) {
    return *std::move(refusal);
  }
  if (added.empty()) {
    return ValidationReply("Atleast one Tag needs to be provided as Input.");
  }
  if (const std::optional<items::Refused> refused = CheckTags(added)) {
    return RefusalReply(*refused);
  }
  items::Answer<items::Table> found = FindTagged(context, request, NewestTable);
  if (const auto* refused = std::get_if<items::Refused>(&found)) {
    return RefusalReply(*refused);
  }
  Tags tags = std::get<items::Table>(std::move(found)).tags;
  for (const auto& tag : added) {
    RemoveTag(tags, tag.first);
    tags.push_back(tag);
  }
  return KeepTags(context, request.table, std::move(tags));
}

Reply UntagResource(const Context& context, const JsonObject& json) {
  RequestFaults faults;
  const Members members(json, {}, faults);
  const TagRequest request = ReadResource(members);
  members.Need({"TagKeys"});
  const std::vector<std::string> keys =
      members.Texts("TagKeys").value_or(std::vector<std::string>());
  if (std::optional<Reply> refusal = faults.Refusal()) {
    return *std::move(refusal);
  }
  if (keys.empty()) {
    return ValidationReply("Atleast one Tag Key needs to be provided as Input.");
  }
  items::Answer<items::Table> found = FindTagged(context, request, NewestTable);
  if (const auto* refused = std::get_if<items::Refused>(&found)) {
    return RefusalReply(*refused);
  }
  Tags tags = std::get<items::Table>(std::move(found)).tags;
  for (const std::string& key : keys) {
    RemoveTag(tags, key);
  }
  return KeepTags(context, request.table, std::move(tags));
}

Reply ListTagsOfResource(const Context& context, const JsonObject& json) {
  RequestFaults faults;
  const TagRequest request = ReadResource(Members(json, {}, faults));
  if (std::optional<Reply> refusal = faults.Refusal()) {
    return *std::move(refusal);
  }
  const items::Answer<items::Table> found = FindTagged(context, request, FindTable);
  if (const auto* refused = std::get_if<items::Refused>(&found)) {
    return RefusalReply(*refused);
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
  return OkReply(std::move(out));
}

}  // namespace holdfast::dynamodb
