#include "service/core/validate.h"

#include "service/core/limits.h"

namespace holdfast::core {

Status Validate(const Command& command) {
  return First({FactsOf(command).in_namespace ? ValidateNamespace(command.name_space) : Status(),
                CheckLength(command.principal, kPrincipalBytesMax, "principal"),
                std::visit([](const auto& body) { return Check(body); }, command.body)});
}

Status Validate(const Query& query) {
  return std::visit(
      []<typename Any>(const Any& any) {
        if constexpr (Any::kFacts.in_namespace) {
          if (Status name = ValidateNamespace(any.name_space); !name.ok()) {
            return name;
          }
        }
        return Check(any);
      },
      query);
}

}  // namespace holdfast::core
