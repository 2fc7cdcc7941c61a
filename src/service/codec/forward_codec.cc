#include "service/codec/forward_codec.h"

#include <optional>
#include <utility>

#include "common/base/archive.h"
#include "service/codec/error_archive.h"
#include "service/codec/variant_archive.h"
#include "service/core/fields.h"

namespace holdfast::codec {
namespace {

enum class Kind : std::uint8_t { kCommand = 1, kQuery = 2, kOutcome = 3, kView = 4, kError = 5 };
constexpr bool EnumInRange(Kind kind) {
  return kind >= Kind::kCommand && kind <= Kind::kError;
}

holdfast::Error Damaged() {
  return {ErrorCode::kCorrupt, "cannot decode a message from another node", {}, {}};
}

// What a variant and its number were read into, if it was all there was.
template <typename Message, typename Variant>
Result<Message> Finish(VariantRead read, Variant variant, ByteReader& in) {
  if (read == VariantRead::kUnknown) {
    return holdfast::Error{
        ErrorCode::kUnsupported,
        "another node runs a newer release and sent a message that this node cannot decode",
        {},
        {}};
  }
  return read == VariantRead::kOk && in.ok() && in.AtEnd()
             ? Result<Message>(Message(std::move(variant)))
             : Result<Message>(Damaged());
}

}  // namespace

void EncodeRequest(const ForwardRequest& request, ByteWriter& out) {
  ArchiveWriter writer(out);
  if (const auto* command = std::get_if<core::Command>(&request); command != nullptr) {
    writer(Kind::kCommand, command->principal, command->name_space);
    WriteVariant(writer, command->body, core::Messages::kCommandNumbers);
    if (command->domain_epoch != 0) {
      writer(command->domain_epoch);
    }
  } else {
    writer(Kind::kQuery);
    WriteVariant(writer, std::get<core::Query>(request), core::Messages::kQueryNumbers);
  }
}

void EncodeAnswer(const ForwardAnswer& answer, ByteWriter& out, std::uint32_t reader_level) {
  ArchiveWriter writer(out);
  if (const auto* outcome = std::get_if<core::Outcome>(&answer); outcome != nullptr) {
    writer(Kind::kOutcome);
    WriteVariant(writer, *outcome, core::Messages::kOutcomeNumbers, reader_level);
  } else if (const auto* view = std::get_if<core::View>(&answer); view != nullptr) {
    writer(Kind::kView);
    WriteVariant(writer, *view, core::Messages::kViewNumbers, reader_level);
  } else {
    writer(Kind::kError, std::get<Error>(answer));
  }
}

Result<ForwardRequest> DecodeRequest(ByteReader& in) {
  ArchiveReader reader(in);
  Kind kind{};
  reader(kind);
  if (in.ok() && kind == Kind::kCommand) {
    core::Command command;
    reader(command.principal, command.name_space);
    const VariantRead read = ReadVariant(reader, command.body, core::Messages::kCommandNumbers);
    reader.Later(command.domain_epoch);
    return Finish<ForwardRequest>(read, std::move(command), in);
  }
  if (in.ok() && kind == Kind::kQuery) {
    core::Query query;
    const VariantRead read = ReadVariant(reader, query, core::Messages::kQueryNumbers);
    return Finish<ForwardRequest>(read, std::move(query), in);
  }
  return Damaged();
}

Result<ForwardAnswer> DecodeAnswer(ByteReader& in) {
  ArchiveReader reader(in);
  Kind kind{};
  reader(kind);
  if (in.ok() && kind == Kind::kOutcome) {
    core::Outcome outcome;
    const VariantRead read = ReadVariant(reader, outcome, core::Messages::kOutcomeNumbers);
    return Finish<ForwardAnswer>(read, std::move(outcome), in);
  }
  if (in.ok() && kind == Kind::kView) {
    core::View view;
    const VariantRead read = ReadVariant(reader, view, core::Messages::kViewNumbers);
    return Finish<ForwardAnswer>(read, std::move(view), in);
  }
  if (in.ok() && kind == Kind::kError) {
    holdfast::Error error;
    reader(error);
    if (in.ok() && in.AtEnd()) {
      return ForwardAnswer(std::move(error));
    }
  }
  return Damaged();
}

}  // namespace holdfast::codec
