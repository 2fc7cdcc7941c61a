// Reads and validates the StreamSpecification of a request.
#include "dynamodb/protocol/stream_specification.h"

#include "dynamodb/protocol/stream_names.h"
#include "dynamodb/protocol/table_description.h"
#include "dynamodb/protocol/table_schema.h"

namespace holdfast::dynamodb {
namespace {

std::optional<items::Failure> EnableStream(const StreamSpecification& specification,
                                           const Context& context, const items::Table* old,
                                           items::TableChange& change) {
  if (old != nullptr && old->has_enabled_stream()) {
    return MakeFailure("Table already has an enabled stream: TableName: " + old->name);
  }
  if (context.options.ignore_streams) {
    change.passive_settings.emplace_back(kStreamSpecification, R"({"StreamEnabled":false})");
    return std::nullopt;
  }
  if (!specification.view.has_value()) {
    return InvalidParameters("StreamViewType must be specified when StreamEnabled is true");
  }
  change.passive_settings.emplace_back(kStreamSpecification, "null");
  change.enable_stream = specification.view;
  return std::nullopt;
}

}  // namespace

std::optional<StreamSpecification> ReadStreamSpecification(const MemberReader& request) {
  const std::optional<MemberReader> stream = request.Object(kStreamSpecification);
  if (!stream.has_value()) {
    return std::nullopt;
  }
  stream->Require({"StreamEnabled"});
  const bool enabled = stream->Bool("StreamEnabled").value_or(false);
  const std::optional<std::string> view =
      stream->Enum("StreamViewType", {"OLD_IMAGE", "KEYS_ONLY", "NEW_AND_OLD_IMAGES", "NEW_IMAGE"});
  return StreamSpecification{.enabled = enabled, .view = ParseStreamView(view.value_or(""))};
}

std::optional<items::Failure> ChangeStream(const StreamSpecification& specification,
                                           const Context& context, const items::Table* old,
                                           items::TableChange& change) {
  if (specification.enabled) {
    return EnableStream(specification, context, old, change);
  }
  if (specification.view.has_value()) {
    return InvalidParameters(
        old == nullptr ? "Table is being created with a stream disabled, UpdateViewType should not "
                         "be specified"
                       : "If stream is being disabled, then UpdateViewType must not be specified");
  }
  if (old == nullptr) {
    return std::nullopt;
  }
  // A client may disable a stream that it believes to have enabled, although it was ignored.
  const bool may_be_ignored =
      context.options.ignore_streams || !FindSetting(*old, kStreamSpecification).empty();
  if (!old->has_enabled_stream() && !may_be_ignored) {
    return MakeFailure("Table has no stream to disable: TableName: " + old->name);
  }
  change.passive_settings.emplace_back(kStreamSpecification, "null");
  change.disable_stream = old->has_enabled_stream();
  return std::nullopt;
}

}  // namespace holdfast::dynamodb
