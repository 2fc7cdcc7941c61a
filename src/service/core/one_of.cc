#include "service/core/one_of.h"

#include <array>
#include <utility>

#include "common/base/check.h"
#include "service/core/command.h"
#include "service/core/outcome.h"
#include "service/core/view.h"

namespace holdfast::core {
namespace {

template <typename Variant, typename T>
Variant MoveInto(void* message) {
  return Variant(std::in_place_type<T>, std::move(*static_cast<T*>(message)));
}

template <typename... T>
std::variant<T...> MoveAlternative(Types<T...> /*list*/, std::size_t index, void* message) {
  static constexpr std::array kMovers{&MoveInto<std::variant<T...>, T>...};
  return kMovers[index](message);
}

}  // namespace

template <typename List>
OneOf<List>::OneOf() = default;
template <typename List>
OneOf<List>::OneOf(std::size_t index, void* message)
    : List::Variant(MoveAlternative(List{}, index, message)) {}
template <typename List>
OneOf<List>::OneOf(const OneOf& other) requires(List::kCopyable)
    : List::Variant(static_cast<const List::Variant&>(other)) {}
template <typename List>
OneOf<List>::OneOf(OneOf&& other) noexcept = default;
template <typename List>
OneOf<List>& OneOf<List>::operator=(const OneOf& other) requires(List::kCopyable) {
  List::Variant::operator=(static_cast<const List::Variant&>(other));
  return *this;
}
template <typename List>
OneOf<List>& OneOf<List>::operator=(OneOf&& other) noexcept = default;
template <typename List>
OneOf<List>::~OneOf() = default;

template class OneOf<CommandList>;
template class OneOf<OutcomeList>;
template class OneOf<QueryList>;
template class OneOf<ViewList>;

}  // namespace holdfast::core
