#include "service/front/grpc/reflection_call.h"

#include <set>
#include <utility>

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>

#include "grpc/reflection/v1alpha/reflection.pb.h"

namespace holdfast::grpc_front {
namespace {

namespace reflection = grpc::reflection::v1alpha;
using ProtoFile = google::protobuf::FileDescriptor;

void AddFileWithImports(const ProtoFile& file, std::set<const ProtoFile*>& added,
                        reflection::FileDescriptorResponse& response) {
  if (!added.insert(&file).second) {
    return;
  }
  google::protobuf::FileDescriptorProto description;
  file.CopyTo(&description);
  response.add_file_descriptor_proto(description.SerializeAsString());
  for (int i = 0; i < file.dependency_count(); ++i) {
    AddFileWithImports(*file.dependency(i), added, response);
  }
}

// No message of Holdfast has extensions, so a search for them finds none.
reflection::ServerReflectionResponse Reflect(const reflection::ServerReflectionRequest& request,
                                             const ServiceNames& services) {
  reflection::ServerReflectionResponse response;
  response.set_valid_host(request.host());
  *response.mutable_original_request() = request;
  const auto& pool = *google::protobuf::DescriptorPool::generated_pool();
  const ProtoFile* file = request.has_file_by_filename()
                              ? pool.FindFileByName(request.file_by_filename())
                              : pool.FindFileContainingSymbol(request.file_containing_symbol());
  if (file != nullptr) {
    std::set<const ProtoFile*> added;
    AddFileWithImports(*file, added, *response.mutable_file_descriptor_response());
  } else if (request.has_list_services()) {
    for (const std::string& name : services) {
      response.mutable_list_services_response()->add_service()->set_name(name);
    }
  } else if (const std::string& type = request.all_extension_numbers_of_type();
             pool.FindMessageTypeByName(type) != nullptr) {
    response.mutable_all_extension_numbers_response()->set_base_type_name(type);
  } else if (request.message_request_case() == request.MESSAGE_REQUEST_NOT_SET) {
    response.mutable_error_response()->set_error_code(rpc::CallStatus::kUnimplemented);
  } else {
    response.mutable_error_response()->set_error_code(rpc::CallStatus::kNotFound);
    response.mutable_error_response()->set_error_message("there is no such file or symbol");
  }
  return response;
}

class ReflectionCall final : public GrpcCall {
 public:
  ReflectionCall(const ServiceNames& services, front::Loop& loop, StreamPtr stream)
      : GrpcCall(loop, std::move(stream), kPublicRequestBytesMax), services_(services) {}

 private:
  void OnInput() override {
    if (!std::exchange(has_begun_, true) && !BeginPublicStream()) {
      return;
    }
    for (reflection::ServerReflectionRequest request; CanWrite() && Read(request);) {
      Write(Reflect(request, services_));
    }
    if (is_input_over()) {
      Finish({});
    }
  }

  void OnPieceSent() override { OnInput(); }
  // A node that cannot serve can still be inspected.
  void OnDrain(const Error& /*why*/) override {}

  const ServiceNames& services_;
  bool has_begun_ = false;
};

}  // namespace

void StartReflectionCall(const ServiceNames& services, front::Loop& loop, StreamPtr stream) {
  new ReflectionCall(services, loop, std::move(stream));
}

}  // namespace holdfast::grpc_front
