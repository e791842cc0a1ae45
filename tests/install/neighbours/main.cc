// Runs service.cc as a program, whose arguments are three free ports.
extern "C" int RunService(char** ports);

int main(int argc, char** argv) { return argc == 4 ? RunService(argv + 1) : 2; }
