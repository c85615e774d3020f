// A block carries data between Java and Go. It is a sequence of items, each of which has a kind, a length and the data.
// The kind and the length are 4 bytes each, in native byte order.
#ifndef BLOCK_H
#define BLOCK_H
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

struct block {
	char *data;
	size_t size, room;
};

struct item {
	uint32_t kind, length;
	const char *data;
};

// block_add appends an item and returns a pointer to the space for its data, or NULL if out of memory.
static inline char *block_add(struct block *b, uint32_t kind, uint32_t length) {
	uint32_t head[2] = {kind, length};
	size_t size = b->size + sizeof head + length;
	if (size > b->room) {
		char *data = realloc(b->data, 2 * size);
		if (!data)
			return NULL;
		b->data = data;
		b->room = 2 * size;
	}
	char *at = b->data + b->size;
	memcpy(at, head, sizeof head);
	b->size = size;
	return at + sizeof head;
}

// block_next reads the item at offset *at and advances *at. It returns 0 if there are no more items.
static inline int block_next(const char *data, size_t size, size_t *at, struct item *item) {
	uint32_t head[2];
	if (size - *at < sizeof head)
		return 0;
	memcpy(head, data + *at, sizeof head);
	*at += sizeof head;
	if (size - *at < head[1])
		return 0;
	*item = (struct item){head[0], head[1], data + *at};
	*at += head[1];
	return 1;
}

#endif
