// Hides the differences between the versions of protobuf that Holdfast builds with. A module that
// includes this header must link protobuf itself.
#pragma once

#include <google/protobuf/stubs/common.h>
#include <google/protobuf/util/json_util.h>
#if GOOGLE_PROTOBUF_VERSION < 4022000
#include <google/protobuf/stubs/logging.h>
#endif

namespace holdfast {

// While this object lives, protobuf does not log each string that it refuses as invalid UTF-8.
#if GOOGLE_PROTOBUF_VERSION < 4022000
using ProtobufLogSilencer = google::protobuf::LogSilencer;
#else
// These versions log through Abseil, where rpc::RedirectLibraryLog hides their messages.
struct [[maybe_unused]] ProtobufLogSilencer {};
#endif

// Returns options that print every field, even with its default value, under its name in the
// .proto file.
inline auto CompleteJsonOptions() {
#if GOOGLE_PROTOBUF_VERSION < 5026000
  google::protobuf::util::JsonPrintOptions options;
  options.always_print_primitive_fields = true;
#else
  google::protobuf::json::PrintOptions options;
  options.always_print_fields_with_no_presence = true;
#endif
  options.preserve_proto_field_names = true;
  return options;
}

}  // namespace holdfast
