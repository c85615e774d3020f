// Prints the first address of each name in the arguments, or "-".
#include <netdb.h>
#include <stdio.h>

int main(int argc, char **argv) {
	for (int i = 1; i < argc; i++) {
		struct addrinfo *found;
		char text[64] = "-";
		if (getaddrinfo(argv[i], NULL, NULL, &found) == 0) {
			getnameinfo(found->ai_addr, found->ai_addrlen, text, sizeof text, NULL, 0, NI_NUMERICHOST);
		}
		puts(text);
	}
	return 0;
}
