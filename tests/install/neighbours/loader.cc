// Runs service.cc in each plugin, and keeps them all loaded.
//
//   loader PORT PORT PORT PLUGIN...
#include <dlfcn.h>

#include <cstdio>

int main(int argc, char** argv) {
  for (int i = 4; i < argc; ++i) {
    void* plugin = dlopen(argv[i], RTLD_NOW | RTLD_LOCAL);
    void* service = plugin != nullptr ? dlsym(plugin, "RunService") : nullptr;
    if (service == nullptr) {
      std::puts(dlerror());
      return 1;
    }
    if (reinterpret_cast<int (*)(char**)>(service)(argv + 1) != 0) return 1;
    std::fflush(stdout);
  }
}
