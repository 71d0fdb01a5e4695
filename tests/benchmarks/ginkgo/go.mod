module multibeam/bench

go 1.22.0
