#include "openssl.h"

#include "../system.h"

namespace pacioli::openssl {
namespace {

template <class Function>
bool find(Function** target, const char* name) {
  *target = reinterpret_cast<Function*>(program_function(name));
  return *target != nullptr;
}

const Library* load() {
  static Library found;
#define PACIOLI_FIND(result, name, parameters) \
  if (!find(&found.name, #name)) return nullptr;
  PACIOLI_OPENSSL_FUNCTIONS(PACIOLI_FIND)
#undef PACIOLI_FIND
  return found.OpenSSL_version_num() >> 28 == 3 ? &found : nullptr;
}

}  // namespace

const Library* library() {
  static const Library* const loaded = load();
  return loaded;
}

}  // namespace pacioli::openssl
