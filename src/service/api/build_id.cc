#include "service/api/build_id.h"

namespace holdfast::api {

const char* BuildId() {
  return HOLDFAST_BUILD;
}

}  // namespace holdfast::api
