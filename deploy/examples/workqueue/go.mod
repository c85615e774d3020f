module workqueue

go 1.27

require muster v0.0.0

// After you copy this directory, run: go mod edit -replace muster=PATH_OF_THE_CHECKOUT && go mod tidy
replace muster => ../../..
