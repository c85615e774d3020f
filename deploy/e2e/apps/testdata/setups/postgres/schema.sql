CREATE TABLE records (name text);
